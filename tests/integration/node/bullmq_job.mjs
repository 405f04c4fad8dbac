// BullMQ: a worker does jobs that another node was given: in order, retried, delayed, and with children.
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";

const [here, beside, there] = process.env.PORTS.split(" ").map((port) => ({
  connection: { host: "127.0.0.1", port: Number(port) },
}));

// As `outage` in ../applications/place.py.
async function outage() {
  writeFileSync(`${process.env.OUTAGE}/bullmq`, "");
  while (!existsSync(`${process.env.OUTAGE}/over`)) await setTimeout(20);
}

async function work(job) {
  if (job.name === "interrupted") await outage();
  if (job.name === "stubborn" && job.attemptsMade < 2) throw new Error("once more");
  if (job.name === "total") return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  return job.data.number;
}

const [queue, flows, events] = [new Queue("jobs", here), new FlowProducer(here), new QueueEvents("jobs", beside)];
await events.waitUntilReady();
const numbers = [...Array(10).keys()];
const jobs = await queue.addBulk(numbers.map((number) => ({ name: "interrupted", data: { number } })));
jobs.push(await queue.add("stubborn", { number: 10 }, { attempts: 3 }));
jobs.push(await queue.add("later", { number: 11 }, { delay: 200 }));
const children = [5, 7].map((number) => ({ name: "part", queueName: "jobs", data: { number } }));
jobs.push((await flows.add({ name: "total", queueName: "jobs", children })).job);

const worker = new Worker("jobs", work, there);
worker.on("error", (error) => console.log(error.message));
await new Promise((resolve) => worker.once("completed", resolve));
assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events, 60_000))), [...numbers, 10, 11, 12]);
await worker.close();
await queue.obliterate();
await Promise.all([queue, flows, events].map((one) => one.close()));

// Numbered jobs with BullMQ. `test_numbered_jobs.py` describes the program.
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const { PORTS, QUEUE, DONE } = process.env;
const connection = { host: "127.0.0.1", port: Number(PORTS) };

if (process.argv[2] === "work") {
  const note = async (job) => appendFileSync(DONE, `${job.data.number}\n`);
  new Worker(QUEUE, note, { connection, concurrency: 2 }).on("error", (error) => console.log(error.message));
} else {
  const queue = new Queue(QUEUE, { connection });
  let added = 0;
  for await (const line of createInterface({ input: process.stdin })) {
    await queue.add("numbered", { number: Number(line) });
    added += 1;
  }
  while (await queue.getJobCountByTypes("active", "waiting")) await setTimeout(20);
  assert.deepEqual(await queue.getJobCounts("completed", "failed"), { completed: added, failed: 0 });
  await queue.close();
}

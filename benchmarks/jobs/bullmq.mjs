// Add jobs to a BullMQ queue one by one while a worker does them. Print the seconds that this takes.
import { Queue, Worker } from "bullmq";

const [producer, consumer] = process.env.PORTS.split(" ").map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const [jobs, workers] = [Number(process.env.JOBS), Number(process.env.WORKERS)];
const prefix = process.env.TAGGED ? "{bull}" : "bull";

const queue = new Queue("jobs", { connection: producer, prefix });
const worker = new Worker("jobs", async (job) => job.data.number, { connection: consumer, prefix, concurrency: workers });
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
let [added, done] = [0, 0];
const over = new Promise((resolve, reject) => {
  worker.on("completed", () => ++done === jobs && resolve());
  worker.on("error", reject);
});
async function produce() {
  while (added < jobs) await queue.add("job", { number: added++ });
}
const start = performance.now();
await Promise.all([over, ...Array.from({ length: workers }, produce)]);
console.log((performance.now() - start) / 1000);
await Promise.all([worker.close(), queue.close()]);

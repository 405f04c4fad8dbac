// For each line of input, runs jobs for so many seconds, and prints their number and the time (`../jobs.py`).
const { createInterface } = require("node:readline");
const { Queue, Worker } = require("bullmq");

const AT_ONCE = 16, connection = { host: "127.0.0.1", port: Number(process.env.PORT) };

// Producers add jobs for a third of the time. Then a worker does them all.
async function run(name, seconds) {
  const queue = new Queue(name, { connection }), end = performance.now() + (1000 * seconds) / 3;
  let added = 0, done = 0, worker;
  const produce = async () => {
    do await queue.add("job", { number: added++, text: "x".repeat(100) });
    while (performance.now() < end);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, produce));
  await new Promise((resolve, reject) => {
    worker = new Worker(name, async () => 1, { connection, concurrency: AT_ONCE });
    worker.on("completed", () => ++done === added && resolve()).on("error", reject);
  });
  return [done, () => Promise.all([worker.close(), queue.close()])];
}

(async () => {
  let round = 0;
  for await (const line of createInterface({ input: process.stdin })) {
    const began = performance.now(), [jobs, close] = await run(`jobs${round++}`, Number(line));
    const seconds = (performance.now() - began) / 1000;
    await close();
    console.log(jobs, seconds);
  }
})();

// SPDX-License-Identifier: Apache-2.0
// A BullMQ application. queues.py describes the interface.
const fs = require("fs"), readline = require("readline"), timers = require("timers/promises");
const { Queue, Worker } = require("bullmq");
const { connection, workerOptions } =
  new Function(fs.readFileSync("settings.js") + "return { connection, workerOptions };")();

async function record(job) {
  do
    await timers.setTimeout(200);
  while (fs.existsSync("wait"));
  fs.appendFileSync("done", `${job.id}\n`);
}

async function produce() {
  const queue = new Queue("default", { connection }).on("error", console.error);

  console.log(require("bullmq/package.json").version);
  for await (const jobId of readline.createInterface({ input: process.stdin })) {
    try {
      await queue.add("record", {}, { jobId, removeOnComplete: true });
      console.log("acknowledged");
    } catch (error) {
      console.error(error);
      console.log("failed");
    }
  }
}

if (process.argv[2] === "work")
  new Worker("default", record, { ...workerOptions, concurrency: 4 }).on("error", console.error);
else
  produce();

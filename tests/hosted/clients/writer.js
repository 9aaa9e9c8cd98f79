// SPDX-License-Identifier: Apache-2.0
// An ioredis or node-redis client. clients.py describes the interface.
const timers = require("timers/promises");
const [name, prefix, example] = process.argv.slice(2);
// eslint-disable-next-line no-unused-vars -- the example uses it
const Redis = require(name), { createSentinel } = Redis;

async function main() {
  let client;

  while (!client) // on a busy machine, the first connection can time out
    client = await eval(`(async () => { ${example}; return client; })()`).catch(console.error);
  console.log(require(`${name}/package.json`).version);
  for (let number = 0; ; number++) {
    await client.set(`${prefix}:${number}`, `${number}`).then(() => console.log(number), console.error);
    await timers.setTimeout(50);
  }
}

main();

// SPDX-License-Identifier: Apache-2.0
// with_node.js ADDRESS:PORT: ioredis and node-redis with their defaults survive a node failure.
// When it has printed "kill", it waits for a line: by then its node has died, and is back.
"use strict";
const assert = require("assert/strict");
const { once } = require("events");
const Redis = require("ioredis");
const { createClient } = require("redis");
const { Mutex } = require("redis-semaphore");

const LONG_MS = 600000;

// Both clients connect again by themselves, and subscribe again.
async function death(io, node) {
	const listener = await node.duplicate().on("error", () => {}).connect();
	let heard = false;
	await listener.subscribe("js:news", () => { heard = true; });
	const mutex = new Mutex(io, "js", { lockTimeout: LONG_MS });
	await mutex.acquire();
	console.log("kill");
	await once(process.stdin, "data");
	assert.equal(await io.get("js:n"), "101");
	assert.equal(await node.get("js:n"), "101");
	await mutex.release();
	assert.equal(await node.exists("mutex:js"), 0);
	while (!heard) await io.publish("js:news", "back");
}

async function main(url) {
	const io = new Redis(url).on("error", () => {});
	const node = await createClient({ url }).on("error", () => {}).connect();
	await io.set("js:n", 101);
	await death(io, node);
	process.exit(0);
}

main(`redis://${process.argv[2]}`);

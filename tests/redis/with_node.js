// SPDX-License-Identifier: Apache-2.0
// with_node.js ADDRESS:PORT: ioredis and node-redis with their defaults, and libraries built on them.
// When it has printed "kill", it waits for a line: by then its node has died, and is back.
"use strict";
const assert = require("assert/strict");
const { once } = require("events");
const { promisify } = require("util");
const Redis = require("ioredis");
const { createClient } = require("redis");
const { RedisStore: Sessions } = require("connect-redis");
const { RateLimiterRedis } = require("rate-limiter-flexible");
const { Mutex } = require("redis-semaphore");

const LONG_MS = 600000;

async function pipelines(io, node) {
	const pipe = io.pipeline();
	for (let i = 0; i < 100; i++) pipe.incr("js:n");
	assert.deepEqual((await pipe.exec()).map((r) => r[1]), Array.from({ length: 100 }, (_, i) => i + 1));
	assert.deepEqual(await io.multi().hset("js:h", { a: 1 }).expire("js:h", 600).exec(), [[null, 1], [null, 1]]);
	assert.deepEqual(await Promise.all([node.incr("js:n"), node.get("js:n"), node.get("js:none")]), [101, "101", null]);
	assert.deepEqual(await node.multi().set("js:a", "1").mGet(["js:a", "js:n"]).exec(), ["OK", ["1", "101"]]);
	assert.deepEqual({ ...(await node.hGetAll("js:h")) }, { a: "1" });
}

async function locks(io) {
	const old = new (require("redlock4"))([io], { retryCount: 0 });
	const held = await old.lock(["js:l1", "js:l2"], LONG_MS);
	await assert.rejects(old.lock(["js:l0", "js:l2"], LONG_MS));
	await (await held.extend(LONG_MS)).unlock();

	const redlock = new (require("redlock5").default)([io], { retryCount: 0 });
	const lock = await redlock.acquire(["js:l1"], LONG_MS);
	await assert.rejects(redlock.acquire(["js:l1"], LONG_MS));
	await (await lock.extend(LONG_MS)).release();
	assert.equal(await io.exists("js:l0", "js:l1", "js:l2"), 0);
}

async function limits(io, node) {
	for (const name of ["rate-limit-redis", "rate-limit-redis4"]) {
		const store = new (require(name).RedisStore)({ prefix: name, sendCommand: (...words) => node.sendCommand(words) });
		await store.init({ windowMs: LONG_MS });
		for (const hits of [1, 2, 3]) assert.equal((await store.increment("alice")).totalHits, hits);
		const { totalHits, resetTime } = await store.get("alice");
		assert.ok(totalHits === 3 && resetTime > Date.now());
	}
	const limiter = new RateLimiterRedis({ storeClient: io, points: 3, duration: 600 });
	assert.equal((await limiter.consume("alice", 2)).remainingPoints, 1);
	await assert.rejects(limiter.consume("alice", 2), (refusal) => refusal.msBeforeNext > 0);
}

async function sessions(node) {
	const store = new Sessions({ client: node });
	const ask = (name, ...words) => promisify(store[name]).call(store, ...words);
	const session = (user) => ({ user, cookie: { expires: new Date(Date.now() + LONG_MS).toISOString() } });
	for (let i = 0; i < 300; i++) await ask("set", `id${i}`, session("x".repeat(10 * i)));
	assert.equal((await ask("get", "id299")).user.length, 2990);
	await node.persist("sess:id299");
	await ask("touch", "id299", session(""));
	assert.ok((await node.ttl("sess:id299")) > 0);
	await ask("destroy", "id0");
	assert.ok(!(await ask("get", "id0")));
	assert.equal(await ask("length"), 299);
	assert.equal((await ask("all")).length, 299);
	await ask("clear");
	assert.deepEqual(await ask("ids"), []);
}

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
	await pipelines(io, node);
	await locks(io);
	await limits(io, node);
	await sessions(node);
	await death(io, node);
	process.exit(0);
}

main(`redis://${process.argv[2]}`);

// SPDX-License-Identifier: Apache-2.0
// Node.js applications. libraries.py describes the arguments.
"use strict";
const assert = require("assert/strict");
const { setTimeout: sleep } = require("timers/promises");
const { promisify } = require("util");
const Redis = require("ioredis");
const { createClient, createCluster, WatchError } = require("redis");

const LONG_MS = 600000;
const URLS = process.argv.slice(3).map((address) => `redis://${address}`);
const IS_CLUSTER = "REDIS_CLUSTER" in process.env;

const openIoredis = (url) => IS_CLUSTER ? new Redis.Cluster([url], { shardedSubscribers: true }) : new Redis(url);
const openNodeRedis = (url) => (IS_CLUSTER ? createCluster({ rootNodes: [{ url }] }) : createClient({ url })).connect();

async function ioredis({ io }) {
	const pipe = io.pipeline();
	for (let i = 0; i < 100; i++) pipe.incr("n");
	assert.deepEqual((await pipe.exec()).map((r) => r[1]), Array.from({ length: 100 }, (_, i) => i + 1));
	assert.deepEqual(await io.multi().hset("h", { a: 1 }).expire("h", 600).exec(), [[null, 1], [null, 1]]);
	io.defineCommand("field", { numberOfKeys: 1, lua: "return redis.call('hget', KEYS[1], ARGV[1])" });
	assert.deepEqual(await io.multi().field("h", "a").field("h", "b").exec(), [[null, "1"], [null, null]]);
}

async function nodeRedis({ io, node }) {
	const [a, h, n] = ["{t}a", "{t}h", "{t}n"];
	assert.deepEqual(await Promise.all([node.incr(n), node.get(n), node.get("none")]), [1, "1", null]);
	assert.deepEqual(await node.multi().set(a, "2").mGet([a, n]).exec(), ["OK", ["2", "1"]]);
	const watcher = IS_CLUSTER ? await node.nodeClient(node.slots[await io.cluster("keyslot", h)].master) : node;
	await watcher.watch([a, h]);
	await io.hset(h, { a: 1 });
	await assert.rejects(watcher.multi().del(h).exec(), WatchError);
	assert.deepEqual({ ...(await node.hGetAll(h)) }, { a: "1" });
}

async function sessions({ node }) {
	const store = new (require("connect-redis").RedisStore)({ client: node });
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

async function redlock4({ io, library }) {
	const redlock = new library([io], { retryCount: 0 });
	const lock = await redlock.lock(["{l}1", "{l}2"], LONG_MS);
	await assert.rejects(redlock.lock(["{l}0", "{l}2"], LONG_MS));
	await (await lock.extend(LONG_MS)).unlock();
	assert.equal(await io.exists("{l}0", "{l}1", "{l}2"), 0);
}

async function redlock5({ io, library }) {
	const redlock = new library.default([io], { retryCount: 0 });
	const lock = await redlock.acquire(["{l}1", "{l}2"], LONG_MS);
	await assert.rejects(redlock.acquire(["{l}0", "{l}2"], LONG_MS));
	await (await lock.extend(LONG_MS)).release();
	assert.equal(await io.exists("{l}0", "{l}1", "{l}2"), 0);
}

async function mutex({ io, other, library }) {
	const holder = new library.Mutex(io, "m");
	const waiter = new library.Mutex(other, "m", { acquireAttemptsLimit: 1 });
	await holder.acquire();
	await other.persist("mutex:m");
	while ((await other.pttl("mutex:m")) < 0) await sleep(100); // until the holder renews it
	assert.ok(!(await waiter.tryAcquire()));
	await holder.release();
	assert.ok(await waiter.tryAcquire());
}

async function semaphore({ io, library }) {
	assert.ok(await new library.Semaphore(io, "s", 2).tryAcquire());
}

async function expressLimit({ node, library }) {
	const store = new library.RedisStore(IS_CLUSTER
		? { sendCommandCluster: ({ key, isReadOnly, command }) => node.sendCommand(key, isReadOnly, command) }
		: { sendCommand: (...words) => node.sendCommand(words) });
	await store.init({ windowMs: LONG_MS });
	for (const hits of [1, 2, 3]) assert.equal((await store.increment("user")).totalHits, hits);
	const { totalHits, resetTime } = await store.get("user");
	assert.ok(totalHits === 3 && resetTime > Date.now());
}

async function flexibleLimit({ io, library }) {
	const limiter = new library.RateLimiterRedis({ storeClient: io, points: 3, duration: 600 });
	assert.equal((await limiter.consume("user", 2)).remainingPoints, 1);
	await assert.rejects(limiter.consume("user", 2), (refusal) => refusal.msBeforeNext > 0);
}

// The default limit is 1,000 requests per minute.
async function fastifyLimit({ io, other, library }) {
	const statuses = {};
	await Promise.all([io, other].map(async (redis) => {
		const app = require("fastify")();
		await app.register(library, { redis });
		app.get("/", async () => "ok");
		for (const { statusCode } of await Promise.all(Array.from({ length: 505 }, () => app.inject("/"))))
			statuses[statusCode] = (statuses[statusCode] ?? 0) + 1;
	}));
	assert.deepEqual(statuses, { 200: 1000, 429: 10 });
}

async function socketIo(createAdapter, open) {
	const servers = await Promise.all(URLS.map(async (url, index) => {
		const [publisher, subscriber] = await Promise.all([open(url), open(url)]);
		await Promise.all([publisher.ping(), subscriber.ping()]);
		const server = new (require("socket.io").Server)({ adapter: createAdapter(publisher, subscriber) });
		return server.on("index", (respond) => respond(index));
	}));
	while ((await servers[0].adapter.serverCount()) < servers.length) await sleep(50);
	assert.deepEqual((await servers[0].serverSideEmitWithAck("index")).sort(), [1, 2]);
	assert.deepEqual(await servers[1].fetchSockets(), []);
}

async function bullmq({ io, library }) {
	const queue = new library.Queue("jobs", { connection: io });
	await queue.add("job", {});
	assert.equal(await queue.count(), 1);
}

const CASES = {
	"ioredis": ["ioredis", ioredis],
	"node-redis": ["redis", nodeRedis],
	"connect-redis": ["connect-redis", sessions],
	"redlock 4": ["redlock4", redlock4],
	"redlock 5": ["redlock5", redlock5],
	"redis-semaphore, Mutex": ["redis-semaphore", mutex],
	"redis-semaphore, Semaphore": ["redis-semaphore", semaphore],
	"rate-limit-redis 4": ["rate-limit-redis4", expressLimit],
	"rate-limit-redis 6": ["rate-limit-redis", expressLimit],
	"rate-limiter-flexible": ["rate-limiter-flexible", flexibleLimit],
	"@fastify/rate-limit": ["@fastify/rate-limit", fastifyLimit],
	"@socket.io/redis-adapter": ["@socket.io/redis-adapter", ({ library }) => socketIo(library.createAdapter, openIoredis)],
	"@socket.io/redis-adapter, sharded":
		["@socket.io/redis-adapter", ({ library }) => socketIo(library.createShardedAdapter, openNodeRedis)],
	"BullMQ": ["bullmq", bullmq],
};

async function main([name, run]) {
	console.log(require(`${process.env.NODE_PATH}/${name}/package.json`).version);
	const node = await openNodeRedis(URLS[2]);
	await run({ io: openIoredis(URLS[0]), other: openIoredis(URLS[1]), node, library: require(name) });
	process.exit(0);
}

main(CASES[process.argv[2]]);

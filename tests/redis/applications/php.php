<?php
// SPDX-License-Identifier: Apache-2.0
// PHP applications. libraries.py describes the arguments.
require "Illuminate/autoload.php";
require "Predis/autoload.php";

define("ADDRESSES", array_slice($argv, 2));
define("IS_CLUSTER", getenv("REDIS_CLUSTER") !== false);

function same($actual, $expected)
{
	if ($actual !== $expected)
		throw new Exception(json_encode($actual) . " instead of " . json_encode($expected));
}

// Starts session.php. Returns the process, its input and its output.
function start_requests($address, $count, ...$settings)
{
	$process = proc_open([PHP_BINARY, "-dsession.save_handler=redis", "-dsession.save_path=tcp://$address",
			      "-dredis.session.locking_enabled=1", ...$settings, __DIR__ . "/session.php", $count],
			     [["pipe", "r"], ["pipe", "w"]], $pipes);
	return [$process, ...$pipes];
}

// Lets the processes finish and returns the values that they saved, in ascending order.
function saved_by(...$running)
{
	$saved = [];
	foreach ($running as [, $input])
		fclose($input);
	foreach ($running as [$process, , $output]) {
		preg_match_all('/^saved (\d+)$/m', stream_get_contents($output), $found);
		same(proc_close($process), 0);
		array_push($saved, ...array_map("intval", $found[1]));
	}
	sort($saved);
	return $saved;
}

function sessions()
{
	foreach (ADDRESSES as $i => $address)
		same(saved_by(start_requests($address, 1)), [$i + 1]);

	// The lock excludes requests at every gateway.
	[, , $output] = $holder = start_requests(ADDRESSES[0], 1);
	same(fgets($output), "locked\n");
	foreach (ADDRESSES as $address)
		same(saved_by(start_requests($address, 1)), []);
	same(saved_by($holder), [4]);

	// With the defaults, the number of requests that get the lock depends on timing, also on Redis.
	// Each of those must be saved exactly once, and the lock must be free afterwards.
	$concurrently = fn(...$settings) => saved_by(
		...array_map(fn($address) => start_requests($address, 30, ...$settings), ADDRESSES));
	$saved = $concurrently();
	$last = 4 + count($saved);
	same($saved, range(5, $last));
	same(saved_by(start_requests(ADDRESSES[0], 1)), [++$last]);

	same($concurrently("-dredis.session.lock_retries=-1"), range($last + 1, $last + 90));
}

function manager($gateway, $client = "phpredis")
{
	[$host, $port] = explode(":", ADDRESSES[$gateway]);
	$server = ["host" => $host, "port" => $port];
	return new Illuminate\Redis\RedisManager(null, $client, IS_CLUSTER
		? ["options" => ["cluster" => "redis"], "clusters" => ["default" => [$server]]]
		: ["default" => $server]);
}

function cache_on($manager)
{
	return new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($manager));
}

function laravel_cache($client)
{
	[$cache, $other] = [cache_on(manager(0, $client)), cache_on(manager(1, $client))];
	same([$cache->add("a", 1, 600), $other->add("a", 2, 600), $other->increment("a")], [true, false, 2]);
	$batch = ["{t}b" => "x", "{t}c" => ["y"]];
	// A batch needs MULTI, which Predis' cluster client lacks.
	if (IS_CLUSTER && $client == "predis")
		array_walk($batch, fn($value, $key) => $cache->put($key, $value, 600));
	else
		$cache->putMany($batch, 600);
	same($other->many(["{t}b", "{t}c", "{t}d"]), ["{t}b" => "x", "{t}c" => ["y"], "{t}d" => null]);
	[$lock, $second] = [$cache->lock("lock", 600), $other->lock("lock", 600)];
	same([$lock->get(), $second->get(), $second->release()], [true, false, false]);
	same([$lock->release(), $second->get()], [true, true]);
}

function laravel_limiters()
{
	$throttle = fn($i) => new Illuminate\Redis\Limiters\DurationLimiter(manager($i)->connection(), "t", 2, 600);
	same([$throttle(0)->acquire(), $throttle(1)->tooManyAttempts()], [true, false]);
	same([$throttle(1)->acquire(), $throttle(2)->acquire(), $throttle(0)->tooManyAttempts()], [true, false, true]);
	$funnel = fn($i, $work) => manager($i)->funnel("{f}")->limit(1)->block(0)->then($work, fn() => "busy");
	same($funnel(0, fn() => ["ran", $funnel(1, fn() => "ran")]), ["ran", "busy"]);
	same($funnel(2, fn() => "ran"), "ran");
}

function laravel_tags()
{
	$tagged = cache_on(manager(0))->tags(["tag"]);
	$tagged->put("a", "x", 600);
	$tagged->flush();
	same($tagged->get("a"), null);
}

function laravel_queue()
{
	$queue = new Illuminate\Queue\RedisQueue(manager(0));
	$queue->pushRaw('{"id": "1"}');
	same($queue->size(), 1);
}

$laravel = Illuminate\Foundation\Application::VERSION;
[$version, $run] = [
	"phpredis sessions" => [phpversion("redis"), "sessions"],
	"Predis" => [Predis\Client::VERSION, fn() => laravel_cache("predis")],
	"Laravel cache" => [$laravel, fn() => laravel_cache("phpredis")],
	"Laravel limiters" => [$laravel, "laravel_limiters"],
	"Laravel cache tags" => [$laravel, "laravel_tags"],
	"Laravel queue" => [$laravel, "laravel_queue"],
][$argv[1]];
echo "$version\n";
$run();

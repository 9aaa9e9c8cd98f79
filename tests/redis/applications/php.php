<?php
// SPDX-License-Identifier: Apache-2.0
// PHP applications. libraries.py describes the arguments.
require "Illuminate/autoload.php";
require "Predis/autoload.php";

define("ADDRESSES", array_slice($argv, 2));

function same($actual, $expected)
{
	if ($actual !== $expected)
		throw new Exception(json_encode($actual) . " instead of " . json_encode($expected));
}

// Starts a process that makes `$count` requests, each of which increments a session variable.
function requests($address, $count, ...$settings)
{
	$code = 'ob_start(); for ($i = 0; $i < $argv[1]; $i++) { session_id("visitor"); session_start();
		$_SESSION["n"] = ($_SESSION["n"] ?? 0) + 1; session_write_close(); } echo $_SESSION["n"];';
	return popen(implode(" ", array_map("escapeshellarg", [
		PHP_BINARY, "-dsession.save_handler=redis", "-dsession.save_path=tcp://$address",
		"-dredis.session.locking_enabled=1", ...$settings, "-r", $code, $count])), "r");
}

function sessions()
{
	foreach (ADDRESSES as $i => $address)
		same((int)fgets(requests($address, 1)), $i + 1);
	// By default, a request that cannot get the lock soon continues without it.
	$running = array_map(fn($a) => requests($a, 30, "-dredis.session.lock_retries=-1"), ADDRESSES);
	same(max(array_map(fn($output) => (int)fgets($output), $running)), 93);
}

function manager($gateway, $client = "phpredis")
{
	return new Illuminate\Redis\RedisManager(null, $client,
						 ["default" => ["url" => "tcp://" . ADDRESSES[$gateway]]]);
}

function cache_on($manager)
{
	return new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($manager));
}

function laravel_cache($client)
{
	[$cache, $other] = [cache_on(manager(0, $client)), cache_on(manager(1, $client))];
	same([$cache->add("a", 1, 600), $other->add("a", 2, 600), $other->increment("a")], [true, false, 2]);
	$cache->putMany(["b" => "x", "c" => ["y"]], 600);
	same($other->many(["b", "c", "d"]), ["b" => "x", "c" => ["y"], "d" => null]);
	[$lock, $second] = [$cache->lock("lock", 600), $other->lock("lock", 600)];
	same([$lock->get(), $second->get(), $second->release()], [true, false, false]);
	same([$lock->release(), $second->get()], [true, true]);
}

function laravel_limiters()
{
	$throttle = fn($i) => new Illuminate\Redis\Limiters\DurationLimiter(manager($i)->connection(), "t", 2, 600);
	same([$throttle(0)->acquire(), $throttle(1)->tooManyAttempts()], [true, false]);
	same([$throttle(1)->acquire(), $throttle(2)->acquire(), $throttle(0)->tooManyAttempts()], [true, false, true]);
	$funnel = fn($i, $work) => manager($i)->funnel("f")->limit(1)->block(0)->then($work, fn() => "busy");
	same($funnel(0, fn() => ["ran", $funnel(1, fn() => "ran")]), ["ran", "busy"]);
	same($funnel(2, fn() => "ran"), "ran");
}

// phpredis reports an error reply only through getLastError().
function laravel_tags()
{
	$tagged = cache_on($manager = manager(0))->tags(["tag"]);
	$tagged->put("a", "x", 600);
	same($manager->connection()->client()->getLastError(), null);
	$tagged->flush();
	same($tagged->get("a"), null);
}

function laravel_queue()
{
	$queue = new Illuminate\Queue\RedisQueue($manager = manager(0));
	$queue->pushRaw('{"id": "1"}');
	same($manager->connection()->client()->getLastError(), null);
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

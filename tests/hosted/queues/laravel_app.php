<?php
// SPDX-License-Identifier: Apache-2.0
// A Laravel application. queues.py describes the interface.
require "Illuminate/autoload.php";

use Illuminate\Contracts\Debug\ExceptionHandler;

class Record implements Illuminate\Contracts\Queue\ShouldQueue
{
	public function __construct(public string $id)
	{
	}

	public function handle()
	{
		do
			usleep(200000);
		while (file_exists("wait"));
		file_put_contents("done", "$this->id\n", FILE_APPEND);
	}
}

class Reporter extends Illuminate\Foundation\Exceptions\Handler
{
	public function report(Throwable $error)
	{
		error_log($error->getMessage());
	}
}

$settings = eval("return [" . file_get_contents("settings.php") . "];");
$app = new Illuminate\Foundation\Application(getcwd());
$app->instance("config", new Illuminate\Config\Repository([
	"database" => ["redis" => $settings["redis"]],
	"queue" => ["default" => "redis", "connections" => $settings["connections"]],
]));
$app->singleton(ExceptionHandler::class, Reporter::class);
$app->singleton(Illuminate\Contracts\Foundation\MaintenanceMode::class,
		Illuminate\Foundation\FileBasedMaintenanceMode::class);
$app->register(Illuminate\Bus\BusServiceProvider::class);
$app->register(Illuminate\Database\DatabaseServiceProvider::class);
$app->register(Illuminate\Queue\QueueServiceProvider::class);
$app->register(Illuminate\Redis\RedisServiceProvider::class);
Illuminate\Support\Facades\Facade::setFacadeApplication($app);

// This is what "artisan queue:work --tries=5 --sleep=1" runs.
if (($argv[1] ?? "") === "work")
	exit($app["queue.worker"]->daemon("redis", "default",
		new Illuminate\Queue\WorkerOptions(maxTries: 5, sleep: 1)));

echo $app->version(), "\n";
while (($line = fgets(STDIN)) !== false) {
	try {
		Illuminate\Support\Facades\Bus::dispatch(new Record(trim($line)));
		echo "acknowledged\n";
	} catch (RedisException $error) {
		error_log($error->getMessage());
		echo "failed\n";
	}
}

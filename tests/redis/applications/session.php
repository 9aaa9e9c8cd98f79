<?php
// SPDX-License-Identifier: Apache-2.0
// session.php COUNT: makes COUNT requests, each of which increments a session variable. The first
// request keeps the session open until standard input ends.
set_error_handler(function ($level, $message) use (&$locked) {
	if (str_contains($message, "Acquire of session lock was not successful"))
		$locked = false;
	elseif ($locked)
		throw new Exception($message);
});

for ($i = 0; $i < $argv[1]; $i++) {
	$locked = true;
	session_id("visitor");
	session_start();
	fwrite(STDOUT, $locked ? "locked\n" : "refused\n");
	stream_get_contents(STDIN);
	$value = $_SESSION["n"] = $locked ? ($_SESSION["n"] ?? 0) + 1 : -1;
	session_write_close();
	if ($locked)
		fwrite(STDOUT, "saved $value\n");
}

<?php
// Predis and phpredis. `../program.py` describes the requests.

const HOST = '127.0.0.1';
define('MODE', getenv('MODE'));
define('PORTS', array_map('intval', explode(' ', getenv('PORTS'))));
define('MASTER', getenv('MASTER'));
define('PASSWORD', getenv('PASSWORD') ?: null);
define('SCRIPT', getenv('SCRIPT'));

function heard(string $message): void
{
    echo "> $message\n";
}

/** A subscriber blocks, so it gets a process of its own. */
function in_background(callable $listen): void
{
    if (pcntl_fork() === 0) {
        try {
            $listen();
        } finally {
            // An orderly end would close the parent's connections.
            posix_kill(getmypid(), SIGKILL);
        }
    }
}

$requests = require __DIR__ . '/' . strtolower($argv[1]) . '.php';
while ($line = fgets(STDIN)) {
    $words = explode(' ', trim($line));
    $request = $requests[array_shift($words)] ?? null;
    try {
        $result = $request ? $request(...$words) : null;
        echo $request ? '= ' . (is_array($result) ? implode(' ', $result) : $result) . "\n" : "?\n";
    } catch (Exception $error) {
        echo '! ' . get_class($error) . ": {$error->getMessage()}\n";
    }
}

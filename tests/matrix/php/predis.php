<?php

require 'Predis/autoload.php';

use Predis\Client;
use Predis\Collection\Iterator\Keyspace;

function connect(array $parameters = []): Client
{
    $nodes = array_map(fn ($port) => 'tcp://' . HOST . ":$port", PORTS);
    $options = ['parameters' => array_filter($parameters + ['password' => PASSWORD])];
    return match (MODE) {
        'cluster' => new Client($nodes, $options + ['cluster' => 'redis']),
        'sentinel' => new Client($nodes, $options + ['replication' => 'sentinel', 'service' => MASTER]),
        'standalone' => new Client($nodes[0], $options),
    };
}

/** Clients of single nodes, which transactions, scans and subscriptions need. */
function primaries(Client $client): array
{
    $connection = $client->getConnection();
    return match (MODE) {
        'cluster' => array_map(fn ($node) => new Client($node), iterator_to_array($connection, false)),
        'sentinel' => [new Client($connection->getMaster())],
        'standalone' => [$client],
    };
}

function listen(Client $client, string $channel): void
{
    in_background(function () use ($client, $channel) {
        foreach ($client->pubSubLoop(['subscribe' => $channel]) as $message) {
            if ($message->kind === 'message') {
                heard($message->payload);
            }
        }
    });
}

$db = connect();
// A client stays with the master once it has written.
$reader = connect();
$single = MODE === 'cluster' ? primaries(connect())[0] : $db;

return [
    'version' => fn () => Client::VERSION,
    'set' => fn ($key, $value) => $db->set($key, $value),
    'get' => fn ($key) => $db->get($key),
    'mget' => fn (...$keys) => $db->mget($keys),
    'transaction' => MODE === 'cluster' && version_compare(Client::VERSION, '3', '<')
        ? null
        : fn ($a, $b, $value) => (MODE === 'cluster' ? $db : primaries($db)[0])
            ->transaction()->set($a, $value)->set($b, $value)->execute(),
    'script' => fn (...$keys) => $db->eval(SCRIPT, 2, ...$keys),
    'database' => fn ($key, $value) => connect(['database' => 1])->set($key, $value),
    'keys' => fn ($pattern) => array_merge(
        ...array_map(fn ($node) => iterator_to_array(new Keyspace($node, $pattern), false), primaries($db))
    ),
    'subscribe' => fn ($channel) => listen(primaries(connect())[0], $channel),
    'publish' => fn ($channel, $message) => $single->publish($channel, $message),
    'events' => fn ($channel) => array_map(fn ($node) => listen($node, $channel), primaries(connect())),
    'replica' => MODE === 'cluster' ? null : fn ($key) => $reader->get($key),
];

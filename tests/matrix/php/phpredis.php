<?php

function node(string $host, int $port, int $database = 0): Redis
{
    $client = new Redis();
    $client->connect($host, $port);
    PASSWORD && $client->auth(PASSWORD);
    $database && $client->select($database);
    return $client;
}

/** The library only asks a Sentinel. To try the next one, and to connect, is left to the application. */
function ask_sentinels(string $method): array
{
    foreach (PORTS as $port) {
        try {
            $isOld = version_compare(phpversion('redis'), '6', '<');
            $sentinel = $isOld ? new RedisSentinel(HOST, $port) : new RedisSentinel(['host' => HOST, 'port' => $port]);
            if ($answer = $sentinel->$method(MASTER)) {
                return $answer;
            }
        } catch (RedisException) {
        }
    }
    throw new RedisException("no Sentinel has an answer to $method");
}

function connect(int $database = 0): Redis|RedisCluster
{
    return match (MODE) {
        'cluster' => new RedisCluster(null, array_map(fn ($port) => HOST . ":$port", PORTS)),
        'sentinel' => node(...ask_sentinels('getMasterAddrByName'), database: $database),
        'standalone' => node(HOST, PORTS[0], $database),
    };
}

function connect_reader(): Redis|RedisCluster
{
    if (MODE === 'sentinel') {
        [$replica] = ask_sentinels('slaves');
        return node($replica['ip'], $replica['port']);
    }
    $client = connect();
    $client->setOption(RedisCluster::OPT_SLAVE_FAILOVER, RedisCluster::FAILOVER_DISTRIBUTE_SLAVES);
    return $client;
}

function listen(Redis|RedisCluster $client, string $channel): void
{
    in_background(fn () => $client->subscribe([$channel], fn ($client, $channel, $message) => heard($message)));
}

function keys(Redis|RedisCluster $db, string $pattern): array
{
    $keys = [];
    foreach (MODE === 'cluster' ? $db->_masters() : [null] as $node) {
        $cursor = null;
        do {
            array_push($keys, ...($node ? $db->scan($cursor, $node, $pattern) : $db->scan($cursor, $pattern)) ?: []);
        } while ($cursor);
    }
    return $keys;
}

/** As each PHP request would, connect anew after an error. The library returns false for most error replies. */
function using(callable $request): callable
{
    return function (...$words) use ($request) {
        global $db;
        try {
            $result = $request($db ??= connect(), ...$words);
            return $result === false ? throw new RedisException($db->getLastError() ?? 'false') : $result;
        } catch (Exception $error) {
            $db = null;
            throw $error;
        }
    };
}

return array_map('using', [
    'version' => fn () => phpversion('redis'),
    'set' => fn ($db, $key, $value) => $db->set($key, $value),
    'get' => fn ($db, $key) => $db->get($key),
    'mget' => fn ($db, ...$keys) => $db->mget($keys),
    'transaction' => fn ($db, $a, $b, $value) => $db->multi()->set($a, $value)->set($b, $value)->exec(),
    'script' => fn ($db, ...$keys) => $db->eval(SCRIPT, $keys, 2),
    'database' => fn ($db, $key, $value) => connect(1)->set($key, $value),
    'keys' => 'keys',
    'subscribe' => fn ($db, $channel) => listen(connect(), $channel),
    'publish' => fn ($db, $channel, $message) => $db->publish($channel, $message),
    'events' => fn ($db, $channel) => MODE === 'cluster'
        ? array_map(fn ($primary) => listen(node(...$primary), $channel), $db->_masters())
        : listen(connect(), $channel),
    'replica' => fn ($db, $key) => ($GLOBALS['reader'] ??= connect_reader())->get($key),
]);

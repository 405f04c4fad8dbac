// StackExchange.Redis. `../program.py` describes the requests.
using System.Diagnostics;
using StackExchange.Redis;

string Setting(string name) => Environment.GetEnvironmentVariable(name);

var options = Setting("PORTS").Split(' ').Select(port => $"127.0.0.1:{port}").ToList();
// A failover asks the dead Sentinel several times, and each question takes `syncTimeout`. So that stays short.
options.Add("connectTimeout=20000");
if (Setting("MODE") == "sentinel") options.Add($"serviceName={Setting("MASTER")}");
if (Setting("PASSWORD") != "") options.Add($"password={Setting("PASSWORD")}");
var connection = ConnectionMultiplexer.Connect(string.Join(",", options));
var db = connection.GetDatabase();

object Subscribe(RedisChannel channel)
{
    connection.GetSubscriber().Subscribe(channel, (_, message) => Console.WriteLine($"> {message}"));
    return "";
}

bool SetBoth(string first, string second, string value)
{
    var both = db.CreateTransaction();
    both.StringSetAsync(first, value);
    both.StringSetAsync(second, value);
    return both.Execute();
}

object Answer(string[] w) => w[0] switch
{
    "version" => Version.Parse(FileVersionInfo.GetVersionInfo(typeof(IDatabase).Assembly.Location).FileVersion).ToString(3),
    "set" => db.StringSet(w[1], w[2]),
    "get" => db.StringGet(w[1]),
    "mget" => string.Join(" ", db.StringGet([w[1], w[2]])),
    "transaction" => SetBoth(w[1], w[2], w[3]),
    "script" => db.ScriptEvaluate(Setting("SCRIPT"), [w[1], w[2]]),
    "database" => connection.GetDatabase(1).StringSet(w[1], w[2]),
    "keys" => string.Join(" ", connection.GetServers().Where(server => !server.IsReplica).SelectMany(server => server.Keys(pattern: w[1]))),
    "subscribe" => Subscribe(RedisChannel.Literal(w[1])),
    "publish" => connection.GetSubscriber().Publish(RedisChannel.Literal(w[1]), w[2]),
    // For this kind of channel, it subscribes at all primaries by itself.
    "events" => Subscribe(RedisChannel.KeyEvent(KeyNotificationType.Set, 0)),
    "replica" => db.StringGet(w[1], CommandFlags.PreferReplica),
    _ => throw new ArgumentException(w[0]),
};

while (Console.ReadLine() is { } line)
{
    try
    {
        Console.WriteLine($"= {Answer(line.Split(' '))}");
    }
    catch (Exception error)
    {
        Console.WriteLine($"! {error.Message}");
    }
}

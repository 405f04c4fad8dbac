# redis-client, with redis-cluster-client for a cluster. `../program.py` describes the requests.
require "redis-client"
require "redis-cluster-client"

MODE, MASTER, SCRIPT = ENV.values_at("MODE", "MASTER", "SCRIPT")
PASSWORD = ENV["PASSWORD"].empty? ? nil : ENV["PASSWORD"]
NODES = ENV["PORTS"].split.map { |port| { host: "127.0.0.1", port: Integer(port) } }
$stdout.sync = true

def connect(db: 0, replicas: false)
  case MODE
  when "cluster" then RedisClient.cluster(nodes: NODES, replica: replicas, timeout: 20)
  when "sentinel"
    role = replicas ? :replica : :master
    RedisClient.sentinel(name: MASTER, sentinels: NODES, role: role, password: PASSWORD, db: db, timeout: 20)
  else RedisClient.config(**NODES[0], password: PASSWORD, db: db, timeout: 20)
  end.new_client
end

def listen(client, channel)
  listener = client.pubsub
  listener.call("SUBSCRIBE", channel)
  Thread.new do
    loop do
      kind, _, message = listener.next_event(60)
      $stdout.write("> #{message}\n") if kind == "message"
    end
  end
  nil
end

# The cluster client subscribes at one node, and does not give its clients of the others.
def primaries
  return [connect] unless MODE == "cluster"

  addresses = RedisClient.new(**NODES[0], timeout: 20).call("CLUSTER", "SLOTS").map { |_, _, primary| primary.first(2) }
  addresses.uniq.map { |host, port| RedisClient.new(host: host, port: port, timeout: 20) }
end

db = connect
reader = nil
requests = {
  "version" => -> { RedisClient::VERSION },
  "set" => ->(key, value) { db.call("SET", key, value) },
  "get" => ->(key) { db.call("GET", key) },
  "mget" => ->(*keys) { db.call("MGET", *keys) },
  "transaction" => ->(*keys, value) { db.multi { |both| keys.each { |key| both.call("SET", key, value) } } },
  "script" => ->(*keys) { db.call("EVAL", SCRIPT, 2, *keys) },
  "database" => ->(key, value) { connect(db: 1).call("SET", key, value) },
  "keys" => ->(pattern) { db.scan("MATCH", pattern).to_a },
  "subscribe" => ->(channel) { listen(connect, channel) },
  "publish" => ->(channel, message) { db.call("PUBLISH", channel, message) },
  "events" => ->(channel) { primaries.map { |client| listen(client, channel) } },
  "replica" => ->(key) { (reader ||= connect(replicas: true)).call("GET", key) },
}
$stdin.each_line do |line|
  request, *words = line.split
  $stdout.write("= #{Array(requests.fetch(request).call(*words)).join(" ")}\n")
rescue RedisClient::Error => error
  $stdout.write("! #{error.class}: #{error.message}\n")
end

// ioredis and node-redis. `../program.py` describes the requests.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const require = createRequire(new URL("../../integration/node/", import.meta.url));
const { MODE, PORTS, MASTER, SCRIPT } = process.env;
const password = process.env.PASSWORD || undefined;
const nodes = PORTS.split(" ").map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const heard = (message) => console.log(`> ${message}`);
const logged = (client) => client.on("error", (error) => console.error(String(error)));

async function listed(clients, scan) {
  const keys = [];
  for (const client of clients) for await (const some of scan(client)) keys.push(...some);
  return keys;
}

async function ioredis() {
  const { Cluster, Redis } = require("ioredis");
  function connect({ db = 0, replicas = false } = {}) {
    if (MODE === "cluster") return logged(new Cluster(nodes, { scaleReads: replicas ? "slave" : "master", slotsRefreshTimeout: 20_000 }));
    const place = MODE === "sentinel" ? { sentinels: nodes, name: MASTER, role: replicas ? "slave" : "master" } : nodes[0];
    // It looks for a replica without end, unless commands have a timeout.
    return logged(new Redis({ ...place, db, password, commandTimeout: replicas ? 20_000 : undefined }));
  }
  const db = connect();
  const primaries = () => (MODE === "cluster" ? db.nodes("master") : [db]);
  const subscribe = (client, channel) => client.on("message", (_, message) => heard(message)).subscribe(channel);
  let reader;
  await db.ping();
  return {
    version: () => require("ioredis/package.json").version,
    set: (key, value) => db.set(key, value),
    get: (key) => db.get(key),
    mget: (...keys) => db.mget(keys),
    transaction: (a, b, value) => db.multi().set(a, value).set(b, value).exec(),
    script: (...keys) => db.eval(SCRIPT, 2, ...keys),
    database: (key, value) => connect({ db: 1 }).set(key, value),
    keys: (match) => listed(primaries(), (client) => client.scanStream({ match })),
    subscribe: (channel) => subscribe(connect(), channel),
    publish: (channel, message) => db.publish(channel, message),
    events: (channel) => Promise.all(primaries().map((client) => subscribe(logged(client.duplicate()), channel))),
    replica: (key) => (reader ??= connect({ replicas: true })).get(key),
  };
}

async function nodeRedis() {
  const { createClient, createCluster, createSentinel } = require("redis");
  function create({ database = 0, replicas = false }) {
    if (MODE === "standalone") return createClient({ socket: nodes[0], database, password });
    if (MODE === "cluster") return createCluster({ rootNodes: nodes.map((socket) => ({ socket })), useReplicas: replicas });
    const nodeClientOptions = { database, password };
    return createSentinel({ name: MASTER, sentinelRootNodes: nodes, nodeClientOptions, replicaPoolSize: Number(replicas) });
  }
  const connect = (options = {}) => logged(create(options)).connect();
  const db = await connect();
  const primaries = () => Promise.all(MODE === "cluster" ? db.masters.map((node) => db.nodeClient(node)) : [db]);
  const subscribe = async (channel) => (await connect()).subscribe(channel, heard);
  async function events(channel) {
    if (MODE !== "cluster") return subscribe(channel);
    for (const client of await primaries()) await (await logged(client.duplicate()).connect()).subscribe(channel, heard);
  }
  let reader;
  return {
    version: () => require("redis/package.json").version,
    set: (key, value) => db.set(key, value),
    get: (key) => db.get(key),
    mget: (...keys) => db.mGet(keys),
    transaction: (a, b, value) => db.multi().set(a, value).set(b, value).exec(),
    script: (...keys) => db.eval(SCRIPT, { keys }),
    database: async (key, value) => (await connect({ database: 1 })).set(key, value),
    keys: async (MATCH) => listed(await primaries(), (client) => client.scanIterator({ MATCH })),
    subscribe,
    publish: (channel, message) => db.publish(channel, message),
    events,
    replica: async (key) => (reader ??= await connect({ replicas: true })).get(key),
  };
}

const requests = await (process.argv[2] === "ioredis" ? ioredis() : nodeRedis());
for await (const line of createInterface({ input: process.stdin })) {
  const [request, ...words] = line.split(" ");
  try {
    console.log(`= ${[await requests[request](...words)].flat().join(" ")}`);
  } catch (error) {
    console.log(`! ${error}`);
  }
}
process.exit();

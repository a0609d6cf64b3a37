// tsc checks this file as an ES module, and a copy of it as CommonJS. Both are then run.
import { startCluster, type Cluster } from "gregor";

export async function runners(): Promise<Cluster[]> {
  const modules = [await import("gregor/jest"), await import("gregor/node-test"), await import("gregor/vitest")];
  // @ts-expect-error: nodes is a number
  modules[0].useCluster({ nodes: "3" });
  return modules.map(({ useCluster }) => useCluster({ shared: true, topics: { orders: { partitions: 3 } } }));
}

async function disposedCluster(): Promise<Cluster> {
  await using kafka = await startCluster({ topics: ["orders"], settings: { "num.partitions": 3 } });
  await kafka.node(1).restart();
  return kafka;
}

disposedCluster()
  .then((kafka) => kafka.restart())
  .catch((error: Error) => console.log(error.message));

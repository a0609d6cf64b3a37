/// <reference lib="esnext.disposable" />

/** Values by Kafka's configuration keys. */
export type Settings = Readonly<Record<string, string | number | bigint | boolean>>;

export interface TopicOptions {
  partitions?: number;
  replicas?: number;
  /** For example `{ "cleanup.policy": "compact" }`. */
  configs?: Settings;
}

export interface ClusterOptions {
  /** The number of nodes. The default is 1. */
  nodes?: number;
  /** The topics to create: their names, or their options by name. */
  topics?: readonly string[] | Readonly<Record<string, TopicOptions>>;
  /** The broker configuration of every node, for example `{ "num.partitions": 3 }`. */
  settings?: Settings;
  /** Whether to serve the schema registry. The default is false. */
  registry?: boolean;
}

/** One broker process. It keeps its address and its data when it restarts. */
export interface ClusterNode {
  readonly id: number;
  /** `host:port` */
  readonly address: string;
  /** Shuts the node down cleanly, if it is running. */
  stop(): Promise<void>;
  /** Ends the node as a crash would, if it is running. */
  kill(): Promise<void>;
  /** Starts the node if it is down. Waits until it is in sync, unless a majority of the nodes is still down. */
  start(): Promise<void>;
  /** Stops and starts the node. */
  restart(): Promise<void>;
}

/** A cluster on free loopback ports. Its operations run one at a time, in the order of the calls. */
export interface Cluster extends AsyncDisposable {
  /** The addresses of all nodes, separated by commas. */
  readonly bootstrapServers: string;
  /** The URL of the schema registry. Throws without the option `registry`. */
  readonly registryUrl: string;
  readonly clusterId: string;
  /** Creates a topic and waits for its leaders. Rejects if the topic exists. */
  createTopic(name: string, options?: TopicOptions): Promise<void>;
  /** Returns a node, or throws if there is none with this ID. IDs begin at 1. */
  node(id: number): ClusterNode;
  /** Stops and starts all nodes. */
  restart(): Promise<void>;
  /** Returns the log of all nodes, also after `close`. */
  log(): string;
  /** Kills the nodes and deletes their data. It may be called more than once. */
  close(): Promise<void>;
}

/** Starts a cluster and waits until it serves. It ends with this process or worker thread, and does not keep it alive. */
export function startCluster(options?: ClusterOptions): Promise<Cluster>;

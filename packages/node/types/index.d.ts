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
  /** The number of nodes. The default is 1, or the length of `ports` or `nodeIds`. */
  nodes?: number;
  /** The topics to create: their names, or their options by name. */
  topics?: readonly string[] | Readonly<Record<string, TopicOptions>>;
  /** The broker configuration of every node, for example `{ "num.partitions": 3 }`. */
  settings?: Settings;
  /** Whether to serve the schema registry. The default is false. */
  registry?: boolean;
  /** Serves the schema registry on this port. */
  registryPort?: number;
  /** The port of each node, for example `[9092]`. The default is free ports. */
  ports?: readonly number[];
  /** The ID of each node. The default is 1, 2 and so on. */
  nodeIds?: readonly number[];
  /** Whether to encrypt connections; see `caFile`. */
  tls?: boolean;
  /** Requires SASL, and has the password of each user for PLAIN and SCRAM. */
  users?: Readonly<Record<string, string>>;
  /** All that is allowed, as rules such as `"alice read,write topic:orders"`. */
  acls?: readonly string[];
  /** Replaces the default listener, for example `["PLAINTEXT", "SSL://localhost:9093"]`. */
  listeners?: readonly string[];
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

/** A cluster on loopback ports. Its operations run one at a time, in the order of the calls. */
export interface Cluster extends AsyncDisposable {
  /** The addresses of all nodes, separated by commas. */
  readonly bootstrapServers: string;
  /** The URL of the schema registry. Throws without the option `registry`. */
  readonly registryUrl: string;
  readonly clusterId: string;
  /** The bootstrap servers of each listener, by its name. */
  readonly listeners: Readonly<Record<string, string>>;
  /** The path of the PEM certificate that clients must trust. Throws without TLS. */
  readonly caFile: string;
  /** The path of a PEM file with the key and the certificate of the user `CN=client`. Throws without TLS. */
  readonly clientCertFile: string;
  /** Creates a topic and waits for its leaders. Rejects if the topic exists. */
  createTopic(name: string, options?: TopicOptions): Promise<void>;
  /** Returns a node, or throws if there is none with this ID. By default, IDs begin at 1. */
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

import type { Cluster, ClusterOptions } from "./index.js";

export interface UseClusterOptions extends ClusterOptions {
  /** Whether all tests of the file or `describe` block share one cluster. By default, each test gets a fresh one. */
  shared?: boolean;
}

/**
 * Provides a cluster to the tests of the enclosing file or `describe` block, and shows its log when a test fails.
 * Call it outside of tests, before declaring the hooks that need it. The result always refers to the current cluster.
 */
export function useCluster(options?: UseClusterOptions): Cluster;

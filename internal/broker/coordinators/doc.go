// Package coordinators builds the coordinators of groups, transactions and share state on the replicas of their
// internal topics, together with the share partitions and the dead letter writer.
package coordinators

// Package launch runs a node as the main work of a process. It is what gregor serve and kafka-server-start have in common:
// the log, the process's memory limit and environment, and the time limits of startup and shutdown.
//
// # Subpackages
//
//	readonly  turns the directories of stopped brokers into those of one read-only broker
package launch

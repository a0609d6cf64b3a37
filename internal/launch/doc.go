// Package launch runs a node as the main work of a process. It is what gregor serve and kafka-server-start have in
// common: the log, the process's memory limit and environment, and the time limits of startup and shutdown.
//
// # Goroutines
//
//	owner                 goroutines                                            lifetime
//	-----                 ----------                                            --------
//	launch.HandleSignals  one that responds to SIGQUIT                          until the process exits
//	launch.Output         one that writes to standard output or standard error  until its queue is empty; abandoned
//	                                                                              at exit if the stream blocks
//
// # Memory
//
// Package initialization touches most of the binary, and other modules' packages cannot be initialized later. A node
// therefore releases those pages from its resident memory after startup (memlimit.ReleaseBinary). They stay in the page
// cache.
//
// # Subpackages
//
//	readonly  turns the directories of stopped brokers into those of one read-only broker
package launch

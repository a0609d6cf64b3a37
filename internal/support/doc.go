// Package support is the folder of the small packages that any part may use. They import no other folder of the module.
//
//	topic, uuid           topic names and partitions; Kafka's IDs
//	security              principals, security protocols and secrets
//	problem               the problems of a node or a cluster, and their codes
//	probetopic            the names of the health probe's topics
//	purgatory             operations that wait for a change to a partition
//	alarm, periodic       short timeouts; wakeups that periodic tasks share
//	backoff, throttle     retry delays; limits on bytes per second
//	parallel, scratch     limited concurrency within a request; recycled slices
//	memlimit              the memory limit of the process, and budgets for parts of it
//	statebudget           the limits of the memory that clients leave behind
//	metrics, loglevel     histograms and the Prometheus format; log levels that change at run time
//	properties, textfile  Java's properties syntax; the encodings of the files that people save
//	filemode              the permissions of the files and directories that gregor creates
//	neterr, winfs         socket errors on every platform; Unix rules for open files on Windows
//	random, invariant     seedable random streams; assertions
//	lazy                  regular expressions that are compiled on first use
//	bytereader            integers and byte strings of binary formats
//	human                 formatting for display
package support

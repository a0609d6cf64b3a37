// Package purgatory holds delayed operations, such as a fetch that waits for bytes or a produce that waits for
// followers. It corresponds to Kafka's DelayedOperationPurgatory.
//
// Each object that can change, such as a partition, owns a List. An Operation watches any number of Lists and belongs to
// the goroutine that waits on it, normally that of the client's connection. A delayed operation therefore needs no
// extra goroutine. If no operation is waiting, Wake costs one atomic load.
//
//	fetch goroutine                   append goroutine
//	---------------                   ----------------
//	o.Start, o.Watch(each List)
//	read; stop if there is enough
//	o.Expect(missing bytes)
//	o.Wait                    <-----  list.Wake(bytes appended)
//	read again ...
//	o.Stop
//
// A fetch session keeps one Operation for all its requests. It uses Track instead of Watch, and learns from Changed which of
// its partitions it must read. The others cost it nothing.
//
// # Rules
//
//   - Call Watch or Track before checking the condition, so that a change in between leaves a signal.
//   - A signal means only that the condition may have changed. The waiter must check it again.
//   - Only its own goroutine completes an operation, so it completes exactly once. Stop removes it from all its Lists
//     however it ended, so an idle List retains nothing.
package purgatory

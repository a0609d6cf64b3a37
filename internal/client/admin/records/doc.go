// Package records produces and consumes records on behalf of an operator, and converts them from and to text. Produce and
// Consume work with records and never print. Parser and Writer implement the input of gregor produce and the output of
// gregor consume. GetKey and EraseKey work on one key, in whichever partitions it is. Kafka's counterparts are
// ConsoleProducer and ConsoleConsumer.
package records

// Package records produces and consumes records on behalf of an operator, and converts them from and to text. Produce and
// Consume work with records and never print. Parser and Writer implement the input of gregor produce and the output of
// gregor consume. Kafka's counterparts are ConsoleProducer and ConsoleConsumer.
package records

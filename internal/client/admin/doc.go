// Package admin administers a Kafka cluster: topics, configs, features, log directories, consumer groups, transactions,
// ACLs, SCRAM users, delegation tokens, quotas, reassignments, leader elections and controller voters. It uses the Kafka
// protocol through franz-go, so it works with gregor and Apache Kafka alike. Kafka's counterparts are Admin and the
// commands in org.apache.kafka.tools.
//
// Subpackage render turns results into text, JSON or YAML, records produces and consumes, and profile stores named
// clusters. Flags and exit codes belong to cmd/gregor.
//
// # Rules
//
//   - Nothing here prints. An operation returns a struct whose JSON tags are the stable fields of the JSON output.
//   - An operation on several resources returns the results of those that succeeded, together with an error that joins
//     the failures. Any other operation returns the zero result with its error.
//   - An error code from a broker matches its kerr value under errors.Is.
//   - Findings, such as an unhealthy cluster or a hanging transaction, are results. An error means that the operation
//     could not be carried out.
//   - A change that an operator should review has two steps: a Plan method that changes nothing, and a method that
//     applies the plan.
//   - A long operation reports progress through a callback, which it calls on the caller's goroutine.
package admin

// Unknown stands for an offset, lag or count that the cluster did not report.
const Unknown = -1

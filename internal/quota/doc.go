// Package quota measures what clients use of a node, and says how long they have to pause (KIP-13, 55, 124, 599, 612; Kafka class
// ClientQuotaManager and its relatives). It has no goroutine and makes nobody wait: api puts the pause into the answer, wire enforces it.
//
//	Manager   the bounds of all entities, as the metadata has them, and a sensor for each user, client or address that has a bound
//	Account   what a connection remembers: its sensors, until its client id or any quota changes
//	Rate      the windows of a sensor
//
// # Rules
//
//   - Of each kind the first bound counts that exists: (user, client), (user, default client), user, (default user, client),
//     (default user, default client), default user, client, default client.
//   - Those share a sensor that agree in what the entity names; a default stands for each name by itself.
//   - What is used is recorded first and compared then. The pause is as long as it takes for the rate to be the bound again.
//   - A request pauses for the longest time of all kinds, not for their sum.
//   - A pause ends when one of the connection's own quotas is raised or removed.
//   - Without a bound nothing is recorded.
//
// Lock order: Manager.mu, then sensor.mu.
package quota

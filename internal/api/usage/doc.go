// Package usage remembers which clients have used a broker, and which topics they write and read.
//
// # Rules
//
//   - A request costs one uncontended lock, and another one for each partition with records. It reads no clock, because
//     the caller passes the time of the request.
//   - Nothing is stored on disk, and no goroutine runs. Clients expire when others are added or listed.
//   - The memory has a limit. The clients that are dropped first are those that say least: see keepOrder.
//
// Lock order: Registry.mu, then client.mu.
package usage

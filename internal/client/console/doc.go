// Package console is gregor's web console, for gregor and for any Kafka cluster.
//
// The console is a Kafka client (docs/decisions/0037). Each signed-in user has a session with its own connections, so
// the brokers' ACLs decide what a page shows. All data comes from packages admin, schemas and search.
// docs/console-http.md has the interface for scripts.
//
// # Rules
//
//   - Every request passes through Console.ServeHTTP, which checks the host, the origin, the session and read-only
//     mode. Handlers repeat none of these checks.
//   - Nothing that one session has read is shown to another.
//   - All pages are siblings and all links are relative, so the console works under any path prefix. Names are query
//     parameters.
//   - A handler returns a page. Its Data is what format=json returns, and is the struct that the corresponding command
//     prints with -o json.
//   - A GET request changes nothing in the cluster.
//   - Pages work without JavaScript, and have no inline scripts or styles. Control characters in a rendered page are
//     escaped in one place, renderer.render.
//   - Until its first request, a console parses no template and starts no goroutine. It has goroutines only while it
//     has sessions, and waits for them when it is closed. The session for a profile is a goroutine of the browser's
//     session, and ends with it.
//
// # Charts
//
// The charts show the history that each broker samples (package sampler). If a broker has no history or the user may
// not read it, the console takes its own samples, and derives the record rate from the end offsets. It starts when the
// cluster page is opened, and stops after 10 minutes without a request. That page waits 2 seconds for each broker and
// controller.
//
// # Live pages
//
// A live page has a stream of server-sent events (internal/client/console/live.go). Every 5 seconds, the console sends
// a small Metadata request, and computes the page once any broker has responded. If the fastest update of a stream took
// more than half a second, the page is computed at ten times that duration, but at least once a minute. Between those
// updates, the event `alive` says that a broker still responds.
//
// The browser marks the page as stale after 9 seconds without an update or `alive`. It reconnects 3 seconds after it
// has lost the connection, and after 35 seconds of silence.
//
// # Cached lists
//
// Each session has snapshots with one row per topic, group or transaction (internal/client/console/snapshot.go).
//
//	the snapshot is                                               effect
//	---------------                                               ------
//	older than both 4 seconds and ten times its loading time, or  A request starts a refresh in the background.
//	  older than 30 seconds
//	older than both 10 seconds and twenty times its loading time  A request waits up to 5 seconds for the refresh.
//	older than a minute, or than the user's last change           A request waits for the refresh.
//	unused for 5 minutes                                          It is freed.
//
// The offsets of all topics take two ListOffsets requests to each leader. The Kafka API has no exact count of records,
// so the console fetches small topics and adds up their batch headers (recordcounts.go). Records of aborted and open
// transactions count, and markers do not. A topic is small if it has at most 1 MiB and 100,000 offsets. One refresh
// counts up to 200 topics with 4 MiB in all, for at most a second. A session counts a topic again only after its
// offsets or its size have changed. These fetches appear in the brokers' metrics and count against the user's quota.
//
// The time lag of a group needs the timestamp of its next record. For each refresh, the console reads from each broker
// for at most 5 seconds and about 64 MiB, and it remembers the timestamps for 5 minutes.
//
// # Times
//
// The server writes times in UTC. assets/times.js converts those in elements with the attribute data-times, in `time`
// elements and in the time column of records, also when they arrive in an update. It never changes the contents of a
// record.
//
// # Searches
//
// A search or a tail first sends a small request to all its leaders at once. A partition counts as unavailable if its
// leader fails for 3 seconds, if it takes 10 seconds for a read, or if that small request takes 2 seconds longer than
// connecting to the cluster did. The cursor that continues a search has about 5 bytes for each partition.
//
// The page on which a topic opens does not wait for an election. It tries a missing or dead leader only twice.
package console

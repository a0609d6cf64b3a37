// Package console is gregor's web console, for gregor and for any Kafka cluster.
//
// The console is a Kafka client. Each signed-in user has a session with its own connections, so the brokers' ACLs decide
// what a page shows. All data comes from packages admin, schemas and search.
//
// # Rules
//
//   - Every request passes through Console.ServeHTTP, which checks the host, the origin, the session and read-only mode.
//     Handlers repeat none of these checks.
//   - Nothing that one session has read is shown to another.
//   - All pages are siblings and all links are relative, so the console works under any path prefix. Names are query
//     parameters.
//   - A handler returns a page. Its Data is what format=json returns, and is the struct that the corresponding command
//     prints with -o json.
//   - A GET request changes nothing in the cluster.
//   - Pages work without JavaScript, and have no inline scripts or styles. Control characters in a rendered page are
//     escaped in one place, renderer.render.
//   - Until its first request, a console parses no template and starts no goroutine.
package console

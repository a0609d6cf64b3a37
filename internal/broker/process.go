package broker

import "github.com/gregor-kafka/gregor/internal/web"

// A Process is what the program that runs a node adds to it. The zero value adds nothing, as for an embedded broker.
type Process struct {
	// Console makes the node serve a console on gregor.http.listener, unless it has no broker role or
	// gregor.console.enable is false. It is a function so that programs without a console do not link one.
	Console ConsoleMaker

	// Observe is called when /health/live is first served. It receives a function that returns the node's status at any
	// later time. That function does the work of /health/live, so it blocks if a liveness probe would.
	Observe func(status func() Status)

	// LimitShutdown makes Close limit the shutdown by the number of the broker's replicas, to at most StopTimeoutMax.
	LimitShutdown bool
}

// A ConsoleMaker returns the web console of a broker. It is called before the broker serves clients. An error fails the
// startup.
type ConsoleMaker func(web.ConsoleNode) (web.Console, error)

package main

import (
	"fmt"
	"sync"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/console"
	"github.com/gregor-kafka/gregor/internal/web"
)

// brokerConsoles gives a web console to the brokers of this process, and remembers them for the banner.
type brokerConsoles struct {
	byAddress sync.Map // of servedConsole, by the broker's HTTP address
}

type servedConsole struct {
	web.Console
	node web.ConsoleNode
}

// add is a broker.ConsoleMaker that remembers the console for the banner.
func (all *brokerConsoles) add(node web.ConsoleNode) (web.Console, error) {
	c, err := console.InBroker(node)
	if err == nil {
		all.byAddress.Store(node.Addr(), servedConsole{c, node})
	}
	return c, err
}

// line returns the banner line with the link to a broker's console, or "" if it has none. The link has a token only if
// no listener authenticates its clients, because more people may read a log than reach an unauthenticated listener.
func (all *brokerConsoles) line(b *gregor.Broker) string {
	found, ok := all.byAddress.Load(b.HTTPAddr())
	if !ok {
		return ""
	}
	c := found.(servedConsole)
	if _, open := c.node.Anonymous(); !open {
		return fmt.Sprintf("  console  %s%s\n", c.node.URL(), web.ConsolePath)
	}
	data := ""
	if dir := b.DataDirs()[0]; !sameFile(dir, gregor.DefaultDataDir) {
		data = " --data " + shellWord(dir)
	}
	return fmt.Sprintf("  console  %s\n           (%s; for another: %s console --link%s)\n", c.NewLink(c.node.URL()).URL, linkTerms(), invocation(), data)
}

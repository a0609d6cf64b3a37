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
	dev       bool     // browsers stay signed in across restarts
	byAddress sync.Map // of servedConsole, by the broker's HTTP address
}

type servedConsole struct {
	web.Console
	node web.ConsoleNode
}

// add is a broker.ConsoleMaker that remembers the console for the banner.
func (all *brokerConsoles) add(node web.ConsoleNode) (web.Console, error) {
	open := console.InBroker
	if all.dev {
		open = console.InDevBroker
	}
	c, err := open(node)
	if err == nil {
		all.byAddress.Store(node.Addr(), servedConsole{c, node})
	}
	return c, err
}

// link returns the banner line with the link to a broker's console, or "" if it has none. The link has a token only if
// no listener authenticates its clients, because more people may read a log than reach an unauthenticated listener.
func (all *brokerConsoles) link(b *gregor.Broker) (line string, hasToken bool) {
	found, ok := all.byAddress.Load(b.HTTPAddr())
	if !ok {
		return "", false
	}
	c := found.(servedConsole)
	if _, open := c.node.Anonymous(); !open {
		return fmt.Sprintf("  console  %s%s\n", c.node.URL(), web.ConsolePath), false
	}
	return fmt.Sprintf("  console  %s\n", c.NewLink(c.node.URL()).URL), true
}

// line returns the line of link, and says how to get another token.
func (all *brokerConsoles) line(b *gregor.Broker) string {
	line, hasToken := all.link(b)
	if !hasToken {
		return line
	}
	data := ""
	if dir := b.DataDirs()[0]; !sameFile(dir, gregor.DefaultDataDir) {
		data = " --data " + shellWord(dir)
	}
	return fmt.Sprintf("%s           (%s; for another: %s console --link%s)\n", line, linkTerms(), invocation(), data)
}

//go:build linux

package main

import (
	"bufio"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

//go:embed clients.py
var librdkafkaClients string

// A library is a process that runs any number of clients of Java (Clients.java) or librdkafka (clients.py). It reads
// the commands "ROLE NAME ID" and "stop NAME". ID is the group or the transactional ID. The roles are:
//
//	produce   an idempotent producer, which writes to each partition of plain and compacted
//	transact  each transaction writes to each partition of transactions, and every second one is aborted; in Java
//	          it also commits its sequence number as the offset of the group NAME
//	abandon   the same, but it leaves a transaction open when it is stopped
//	consume   a read_committed member of a group, for all three topics
//	share     a member of a share group, for plain
//
// After the command "withhold NAME", a share consumer of Java acknowledges only every second record of its next poll, and
// waits. After "release NAME", it leaves its group without the other acknowledgements, and joins again.
//
// Transactions time out after the default of 60 s. The role abandon and clients with "finished" in their name have 10 s,
// because the program waits for their transactions to end.
//
// A value is "NAME:SEQUENCE", and four consecutive values have the same key. The process prints these events:
//
//	acked NAME TOPIC PARTITION OFFSET VALUE
//	read NAME TOPIC PARTITION OFFSET VALUE
//	confirmed NAME         the broker has stored the commit or the acknowledgements of the preceding reads
//	unconfirmed NAME       it may not have
//	committing NAME VALUE  precedes each commit of a transaction, so all other transactions are aborted
//	committed NAME VALUE
//	offset NAME SEQUENCE OFFSET  the stable offset of the group NAME after that transaction has ended, or -1
//	withheld NAME TOPIC PARTITION OFFSET VALUE  received, but never acknowledged by this member
//	holding NAME           follows the last withheld record
//	fatal NAME ERROR       the client is unusable; a producer is then replaced, as an application would do
//	stopped NAME
type library struct {
	name     string
	process  *exec.Cmd
	commands io.Writer
	finished chan struct{} // closed after the last event
}

// startLibrary starts the process, and adds its events to the history and to a file.
func (r *run) startLibrary(name string, argv ...string) error {
	l := &library{name: name, process: exec.Command(argv[0], argv[1:]...), finished: make(chan struct{})}
	var err error
	if l.commands, err = l.process.StdinPipe(); err != nil {
		return err
	}
	events, err := l.process.StdoutPipe()
	if err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(r.dir, name+".events"))
	if err != nil {
		return err
	}
	if err := diskcluster.StartLogged(l.process, filepath.Join(r.dir, name+".log")); err != nil {
		file.Close()
		return err
	}
	r.libraries = append(r.libraries, l)
	go func() {
		defer close(l.finished)
		defer file.Close()
		for lines := bufio.NewScanner(events); lines.Scan(); {
			fmt.Fprintln(file, time.Now().Format("15:04:05.000"), lines.Text())
			r.history.add(lines.Text())
		}
	}()
	return nil
}

func (l *library) kill() {
	l.process.Process.Kill()
	<-l.finished
	l.process.Wait()
}

// A plan says when a client of each library runs.
type plan struct {
	name, role string
	id         string // clients with the same id share a group or a transactional ID
	span       span
}

// A span refers to the last cut. Only the clients that run throughout see the earlier cuts.
type span int

const (
	throughout span = iota
	beforeCut
	afterCut
)

var plans = []plan{
	{"running-producer", "produce", "none", throughout},
	{"running-transactions", "transact", "running-transactions", throughout},
	{"running-group", "consume", "running-group", throughout},
	{"running-share", "share", "running-share", throughout},

	{"finished-transactions", "transact", "finished-transactions", beforeCut},
	{"abandoned-transactions", "abandon", "abandoned-transactions", beforeCut},
	{"stopped-transactions", "abandon", "restarted-transactions", beforeCut},
	{"stopped-group", "consume", "restarted-group", beforeCut},
	{"stopped-share", "share", "restarted-share", beforeCut},

	{"restarted-transactions", "transact", "restarted-transactions", afterCut},
	{"restarted-group", "consume", "restarted-group", afterCut},
	{"restarted-share", "share", "restarted-share", afterCut},
	{"new-producer", "produce", "none", afterCut},
	{"new-group", "consume", "new-group", afterCut},
	{"new-share", "share", "new-share", afterCut},
}

// A client is a plan for one library. Its name and id are unique in the cell.
type client struct {
	plan
	library *library
}

func (c client) start() { fmt.Fprintln(c.library.commands, c.role, c.name, c.id) }
func (c client) stop()  { fmt.Fprintln(c.library.commands, "stop", c.name) }

func (c client) withhold() { fmt.Fprintln(c.library.commands, "withhold", c.name) }
func (c client) release()  { fmt.Fprintln(c.library.commands, "release", c.name) }

func (p plan) consumes() bool  { return p.role == "consume" || p.role == "share" }
func (p plan) transacts() bool { return p.role == "transact" || p.role == "abandon" }

// topics returns the topics that the client writes or reads.
func (p plan) topics() []string {
	switch p.role {
	case "produce":
		return []string{plain, compacted}
	case "consume":
		return topics
	case "share":
		return []string{plain}
	}
	return []string{transactions}
}

// startLibraries starts both processes, but no client yet.
func (r *run) startLibraries() error {
	brokers := strings.Join(r.cluster.Addresses(), ",")
	if err := r.startLibrary("java", r.javaCommand("Clients", brokers)...); err != nil {
		return err
	}
	if err := r.startLibrary("librdkafka", "python3", "-c", librdkafkaClients, brokers); err != nil {
		return err
	}
	for _, l := range r.libraries {
		for _, p := range plans {
			p.name, p.id = l.name+"-"+p.name, fmt.Sprint(l.name, "-", p.id, "-", r.seed)
			r.clients = append(r.clients, client{p, l})
			r.history.register(p)
		}
	}
	return nil
}

//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

// A library is a client library, with what it can do.
type library struct {
	name string
	// plainOnly marks a library without transactions and fetching from followers.
	plainOnly bool
}

var libraries = []library{
	{name: "java"}, {name: "librdkafka"}, {name: "franz-go"}, {name: "sarama"},
	{name: "kafka-go", plainOnly: true}, {name: "kafkajs"}, {name: "kafka-python"}, {name: "aiokafka"},
}

func (l library) command(o options) []string {
	switch l.name {
	case "java":
		return slices.Concat(o.java, []string{"Libraries"})
	case "kafkajs":
		return []string{"node", filepath.Join(o.programs, "nodeclients.js")}
	case "librdkafka", "kafka-python", "aiokafka":
		return []string{"python3", filepath.Join(o.programs, "pythonclients.py"), l.name}
	}
	return []string{filepath.Join(o.programs, "goclients"), l.name}
}

// The kinds of topics. Each library has one of each, with three partitions.
const (
	plain        = "plain"        // three replicas
	single       = "single"       // one replica
	transactions = "transactions" // three replicas
	partitions   = 3
)

func (l library) topic(kind string) string { return l.name + "." + kind }

// topicsOf returns the topics of all libraries that are of the given kinds.
func topicsOf(kinds ...string) (topics []string) {
	for _, l := range libraries {
		for _, kind := range kinds {
			topics = append(topics, l.topic(kind))
		}
	}
	return topics
}

var allTopics = topicsOf(plain, single, transactions)

// A client is a producer or a member of a group. Its name is also its group or its transactional ID. It has the library's
// default settings, except for those that its role needs, and reads from the earliest offset. The roles are:
//
//	produce     sends a record to one partition after the other, and waits for each result
//	idempotent  the same with enable.idempotence
//	transact    each transaction writes to all partitions, and every second one is aborted
//	consume     reads
//	rack        reads with client.rack=rack3
//	committed   reads with isolation.level=read_committed
//	latest      reads with auto.offset.reset=latest, which is the default of most libraries
type client struct {
	library string
	role    string
	name    string
	topics  []string
}

func (c client) consumes() bool {
	return c.role == "consume" || c.role == "rack" || c.role == "committed" || c.role == "latest"
}

func (l library) producers(suffix string) []client {
	all := []client{
		l.client("produce", "producer"+suffix, plain),
		l.client("produce", "single-producer"+suffix, single),
		l.client("idempotent", "idempotent"+suffix, plain),
	}
	if l.plainOnly {
		all[2].library = "franz-go" // which stands in for the idempotent producer that the library lacks
		return all
	}
	return append(all, l.client("transact", "transactions"+suffix, transactions))
}

func (l library) consumers(suffix string) []client {
	all := []client{l.client("consume", "consumer"+suffix, plain, single)}
	if l.plainOnly {
		return all
	}
	return append(all, l.client("rack", "rack"+suffix, plain), l.client("committed", "committed"+suffix, transactions))
}

func (l library) client(role, name string, kinds ...string) client {
	c := client{library: l.name, role: role, name: l.name + "." + name}
	for _, kind := range kinds {
		c.topics = append(c.topics, l.topic(kind))
	}
	return c
}

// A program is a process that runs the clients of one library. Its last argument has the brokers. It reads the commands
// "ROLE NAME TOPIC,TOPIC", which starts a client, and "pause" and "resume", which apply to all its producers. If the variables
// SCRAM_USER and SCRAM_PASSWORD are set, its clients authenticate with SCRAM-SHA-256.
//
// A producer takes a step every 300 ms, and its values are "NAME:SEQUENCE". The process prints these reports:
//
//	acked NAME VALUE        the record is acknowledged, or the transaction is committed
//	committing NAME VALUE   precedes each commit, so all other transactions are aborted
//	paused NAME             the producer has no send in progress, and begins none
//	read NAME TOPIC PARTITION OFFSET VALUE
//	failed NAME ERROR       the application gets an error, and continues with the same client
//	crashed NAME ERROR      the client is unusable, and is replaced after a second, as a supervisor would do
type program struct {
	library
	process  *exec.Cmd
	commands io.Writer
	finished chan struct{} // closed after the last report
}

// startProgram starts the process of a library, and adds its reports to the history and to a file.
func (r *run) startProgram(l library) error {
	argv := append(l.command(r.options), strings.Join(r.clientAddresses(), ","))
	p := &program{library: l, process: exec.Command(argv[0], argv[1:]...), finished: make(chan struct{})}
	if r.event.withScram {
		p.process.Env = append(os.Environ(), "SCRAM_USER="+scramUser, "SCRAM_PASSWORD="+scramPassword)
	}
	var err error
	if p.commands, err = p.process.StdinPipe(); err != nil {
		return err
	}
	reports, err := p.process.StdoutPipe()
	if err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(r.dir, l.name+".reports"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	if err := diskcluster.StartLogged(p.process, filepath.Join(r.dir, l.name+".log")); err != nil {
		file.Close()
		return err
	}
	r.running = append(r.running, p)
	go func() {
		defer close(p.finished)
		defer file.Close()
		for lines := bufio.NewScanner(reports); lines.Scan(); {
			fmt.Fprintln(file, time.Now().Format("15:04:05.000"), lines.Text())
			r.history.add(lines.Text())
		}
	}()
	return nil
}

func (r *run) startPrograms() error {
	for _, l := range libraries {
		if err := r.startProgram(l); err != nil {
			return err
		}
	}
	return nil
}

// startClients starts some clients of each library. The suffix makes their names unique.
func (r *run) startClients(choose func(library, string) []client, suffix string) {
	for _, p := range r.running {
		for _, c := range choose(p.library, suffix) {
			r.history.register(c)
			fmt.Fprintln(p.commands, c.role, c.name, strings.Join(c.topics, ","))
		}
	}
}

func (r *run) tellPrograms(command string) {
	for _, p := range r.running {
		fmt.Fprintln(p.commands, command)
	}
}

func (r *run) killPrograms() {
	for _, p := range r.running {
		p.process.Process.Kill()
		<-p.finished
		p.process.Wait()
	}
	r.running = nil
	r.history.endClients()
}

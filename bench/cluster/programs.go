//go:build linux

package main

import (
	"bufio"
	"context"
	"embed"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

//go:embed clients
var clientPrograms embed.FS

// A program is a client that runs one of clientPrograms.
//
// Its arguments are the bootstrap servers, the CA's file or "", the file of events, and any further client settings. It
// exits when its standard input is closed, from which it reads these commands:
//
//	consume GROUP TOPIC,...
//	produce TOPIC PARTITIONS RATE COUNT CODEC,...
//
// The fields of produce are those of an order. For each acknowledged or received record, it prints a line:
//
//	produced TOPIC PARTITION MICROSECONDS
//	consumed TOPIC PARTITION MICROSECONDS
type program struct {
	site     *clientSite
	commands io.Writer
}

// A programSource is one of clientPrograms. needs names what its interpreter must find.
type programSource struct{ interpreter, file, needs string }

// with returns a library that runs the program with client settings in the form KEY=VALUE.
func (p programSource) with(settings ...string) library {
	return func(ctx context.Context, s *clientSite, o observer) client {
		source, err := clientPrograms.ReadFile("clients/" + p.file)
		s.must(err)
		dir, err := os.MkdirTemp(s.dir, "client")
		s.must(err)
		path := filepath.Join(dir, p.file)
		s.must(os.WriteFile(path, source, 0o644))
		command := slices.Concat(strings.Fields(p.interpreter), []string{path, strings.Join(s.servers, ","), s.caFile, s.eventsFile}, settings)
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Stderr = os.Stderr
		in, err := cmd.StdinPipe()
		s.must(err)
		cmd.Cancel = in.Close
		out, err := cmd.StdoutPipe()
		s.must(err)
		s.must(cmd.Start())
		s.running.Go(func() {
			readReports(p.file, out, o)
			err := cmd.Wait()
			if ctx.Err() == nil {
				s.must(fmt.Errorf("%s has exited (%v); it needs %s", p.file, err, p.needs))
			}
		})
		return program{s, in}
	}
}

func readReports(name string, out io.Reader, o observer) {
	var logged time.Time
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var event, topic string
		var partition int32
		var micros time.Duration
		_, err := fmt.Sscan(lines.Text(), &event, &topic, &partition, &micros)
		switch {
		case err == nil && event == "produced":
			o.produced(topic, partition, micros*time.Microsecond)
		case err == nil && event == "consumed":
			o.consumed(topic, partition, micros*time.Microsecond)
		case time.Since(logged) > time.Second:
			logged = time.Now()
			log.Printf("%s: %s", name, lines.Text())
		}
	}
}

func (p program) produce(o order) {
	_, err := fmt.Fprintln(p.commands, "produce", o.topic, o.partitions, o.rate, o.count, strings.Join(o.codecs, ","))
	p.site.must(err)
}

func (p program) consume(group string, topics ...string) {
	_, err := fmt.Fprintln(p.commands, "consume", group, strings.Join(topics, ","))
	p.site.must(err)
}

package main

import (
	"fmt"
	"io"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// statusReasonsMax limits the reasons that a command prints.
const statusReasonsMax = 5

// A statusReason says why partitions are impaired or unknown.
type statusReason struct {
	first, text string
	others      int
}

// statusReasons collects the different reasons in the order in which they occur.
type statusReasons struct {
	list    []*statusReason
	omitted bool
}

func (r *statusReasons) add(subject, text string) {
	switch i := slices.IndexFunc(r.list, func(s *statusReason) bool { return s.text == text }); {
	case text == "":
	case i >= 0:
		r.list[i].others++
	case len(r.list) < statusReasonsMax:
		r.list = append(r.list, &statusReason{first: subject, text: text})
	default:
		r.omitted = true
	}
}

func (r *statusReasons) print(to io.Writer) {
	for _, s := range r.list {
		subject := s.first
		if s.others > 0 {
			subject += fmt.Sprintf(" and %d more", s.others)
		}
		fmt.Fprintln(to, "warning:", human.Printable(subject+": "+s.text))
	}
	if r.omitted {
		fmt.Fprintln(to, "warning: there are further reasons; -o json has all")
	}
}

// warnOfTopics prints why topics have impaired or unknown partitions.
func warnOfTopics(to io.Writer, list []admin.TopicSummary) {
	var reasons statusReasons
	for _, t := range list {
		reasons.add(t.Name, t.Reason)
	}
	reasons.print(to)
}

// warnOfPartitions prints why partitions are impaired or unknown.
func warnOfPartitions(to io.Writer, list []admin.Topic) {
	var reasons statusReasons
	for _, t := range list {
		for _, p := range t.Partitions {
			reasons.add(fmt.Sprintf("%s-%d", t.Name, p.Partition), p.Reason)
		}
	}
	reasons.print(to)
}

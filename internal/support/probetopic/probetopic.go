// Package probetopic names and recognizes the topics of `gregor cluster health --probe`.
//
// A probe creates one topic for each broker, and deletes it within seconds. A probe that is killed, or that loses the
// controller, leaves its topics in the cluster. A later probe or gregor's controller deletes them, and plans ignore them.
// Kafka has no owner or label for a topic, so a probe marks its topic with a retention.ms that is derived from the name. A
// topic without that mark is never deleted, whatever its name is.
package probetopic

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"
)

// Prefix starts the names of the probe's topics and groups. MirrorMaker skips names that start with two underscores.
const Prefix = "__gregor_probe_"

// MarkKey is the topic config that holds the Mark.
const MarkKey = "retention.ms"

// Lifetime is the age from which a topic cannot belong to a running probe.
const Lifetime = time.Minute

const nameFormat = Prefix + "%d_%d_%016x"

// Name returns the name of a topic that probes a broker.
func Name(broker int32, now time.Time, random uint64) string {
	return fmt.Sprintf(nameFormat, broker, now.Unix(), random)
}

// Created returns the time in a name, by the clock of the probe. ok is false unless Name can return the name.
func Created(name string) (_ time.Time, ok bool) {
	if !strings.HasPrefix(name, Prefix) {
		return time.Time{}, false
	}
	var broker int32
	var seconds int64
	var random uint64
	_, err := fmt.Sscanf(name, nameFormat, &broker, &seconds, &random)
	created := time.Unix(seconds, 0)
	return created, err == nil && Name(broker, created, random) == name
}

// Named reports whether a topic has the name of a probe's topic. That is not enough to delete it; see Marked.
func Named(name string) bool {
	_, ok := Created(name)
	return ok
}

// Mark returns the value of MarkKey for a topic. It is an odd number of milliseconds between one and ten minutes, so it is
// never a round value that a user would choose.
func Mark(name string) string {
	const least, most = 60_000, 600_000
	return strconv.Itoa(least + int(crc32.ChecksumIEEE([]byte(name))%(most-least)) | 1)
}

// Marked reports whether a probe has created a topic, given the topic's own value of MarkKey.
func Marked(name, value string) bool { return Named(name) && value == Mark(name) }

package api

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// kafkaAPIs reads what Kafka 4.4.0 lists in ApiVersions: names, and the lowest and highest version.
func kafkaAPIs(t *testing.T) (names map[int16]string, versions map[int16][2]int16) {
	t.Helper()
	text, err := os.ReadFile("testdata/api-versions-4.4.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	names, versions = map[int16]string{}, map[int16][2]int16{}
	for line := range strings.Lines(string(text)) {
		name, rest, _ := strings.Cut(line, "(")
		var key, low, high int16
		if n, _ := fmt.Sscanf(rest, "%d): %d to %d", &key, &low, &high); n == 2 {
			high = low
		} else if n != 3 {
			t.Fatalf("%s: cannot read %q", name, rest)
		}
		names[key], versions[key] = name, [2]int16{low, high}
	}
	return names, versions
}

func TestEveryKafkaAPIIsServed(t *testing.T) {
	names, _ := kafkaAPIs(t)
	if len(names) == 0 {
		t.Fatal("the list of Kafka's APIs is empty")
	}
	n := startNode(t, vfs.NewMem(), "data")
	for key, name := range names {
		if n.find(key) == nil {
			t.Errorf("%s is not served", name)
		}
	}
}

// The served versions are ones that kmsg can parse. They go no higher than Kafka's and at least as low.
func TestVersionsAgainstKafka(t *testing.T) {
	_, kafka := kafkaAPIs(t)
	n := startNode(t, vfs.NewMem(), "data")
	for _, a := range n.apis {
		if a == nil {
			continue
		}
		name := a.key.Name()
		k, ok := kafka[a.key.Int16()]
		if a.unlisted {
			if ok {
				t.Errorf("%s is listed by Kafka", name)
			}
			continue
		}
		if !ok {
			t.Errorf("%s is not served by Kafka", name)
			continue
		}
		if a.max > k[1] || a.min > k[0] {
			t.Errorf("%s is served in versions %d to %d, by Kafka %d to %d", name, a.min, a.max, k[0], k[1])
		}
		if highest := a.key.Request().MaxVersion(); a.max > highest {
			t.Errorf("%s is served up to version %d, kmsg reads up to %d", name, a.max, highest)
		}
	}
}

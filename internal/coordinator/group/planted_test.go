package group

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "offsets read by topic name alone", Changes: [][3]string{{"fetch.go", "found && exists && list[i].isOf(id)", "found && (true || exists && list[i].isOf(id))"}}},
		{Name: "pending offset of the new topic deleted", Changes: [][3]string{{"deletedtopics.go", " || s.hasPending(g, p.topic, p.index, kept)", ""}}},
	}, regexp.MustCompile(`wrong offset[^\n]*`), "-test.run=TestDeletion")
}

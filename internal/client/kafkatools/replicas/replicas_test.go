package replicas

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func TestPlaceBalancesBrokersAndRacks(t *testing.T) {
	racks := map[int32]string{1: "a", 2: "a", 3: "b", 4: "b", 5: "c", 6: "c"}
	current := assignment{}
	for n := range int32(60) {
		current[tool.Partition{Topic: "t", Number: n}] = make([]int32, 3)
	}
	proposed, err := place(current, racks)
	if err != nil {
		t.Fatal(err)
	}
	leaders, replicas := map[int32]int{}, map[int32]int{}
	for p, brokers := range proposed {
		leaders[brokers[0]]++
		used := map[string]bool{}
		for _, id := range brokers {
			replicas[id]++
			used[racks[id]] = true
		}
		if len(used) != 3 {
			t.Errorf("%s is on %v", p, brokers)
		}
	}
	for id := range racks {
		if leaders[id] != 10 || replicas[id] != 30 {
			t.Errorf("broker %d has %d leaders and %d replicas", id, leaders[id], replicas[id])
		}
	}
}

package txn

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "abort returns epoch 32767", Changes: [][3]string{{"transaction.go", "return x.withUsableEpoch(r.Version, newID)", "return x, nil"}}},
		{Name: "transaction begins in epoch 32767", Changes: [][3]string{{"transaction.go", "err == nil && p.isExhausted()", "false"}}},
		{Name: "last epoch not stored", Changes: [][3]string{{"records.go", "tag == extension.LastEpochTag &&", "false &&"}}},
	}, regexp.MustCompile(`seed \d+: [^\n]*`), "-test.run=TestEndOfEpochs")
}

package api

import (
	"strconv"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/vfs"
)

// The cached value of transaction.partition.verification.enable follows dynamic configuration changes.
func TestVerificationSettingIsDynamic(t *testing.T) {
	n := startNode(t, vfs.NewMem(), "data")
	if !n.verificationEnabled() {
		t.Error("verification is disabled by default")
	}
	for _, want := range []bool{false, true} {
		n.Commit(testConfig(metadata.ResourceBroker, "", "transaction.partition.verification.enable", strconv.FormatBool(want)))
		if got := n.verificationEnabled(); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
		parsed := n.verificationSetting.Load()
		n.verificationEnabled()
		if n.verificationSetting.Load() != parsed {
			t.Error("the setting was parsed again although the configuration has not changed")
		}
	}
}

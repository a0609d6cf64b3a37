package envconfig

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestVariablesOfTieredStorage(t *testing.T) {
	fs := vfs.NewMem()
	if err := vfs.WriteFileAtomic(fs, "/secret", []byte("hunter2\n")); err != nil {
		t.Fatal(err)
	}
	r, err := Load(config.Input{FS: fs}, []string{
		"KAFKA_GREGOR_TIER=s3://logs/prod",
		"KAFKA_RSM_CONFIG_STORAGE_AWS_ACCESS_KEY_ID=id",
		"KAFKA_RSM_CONFIG_STORAGE_AWS_SECRET_ACCESS_KEY_FILE=/secret",
		"KAFKA_RSM_CONFIG_ENCRYPTION_KEY_PAIRS=a",
		"KAFKA_RSM_CONFIG_ENCRYPTION_KEY_PAIRS_A_PUBLIC_KEY_FILE=/public",
		"KAFKA_RSM_CONFIG_ENCRYPTION_KEY_PAIRS_A_PRIVATE_KEY_FILE=/private",
		"KAFKA_CFG_RLMM_CONFIG_REMOTE_LOG_METADATA_TOPIC_NUM_PARTITIONS=5",
	}, "")
	if err != nil {
		t.Fatal(err)
	}
	tier := r.Broker.Tier()
	if tier == nil || tier.S3.SecretAccessKey.Reveal() != "hunter2" || tier.KeyPairs[0].PrivateKeyFile != "/private" || tier.Metadata.Partitions != 5 {
		t.Errorf("got %+v and the problems %v", tier, r.Report.Problems())
	}
}

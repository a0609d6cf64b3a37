package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

const (
	aivenKeys = tierEnableKey + "=true\n" + storageClassKey + "=" + aivenClass + "\n"
	s3Keys    = aivenKeys + "rsm.config.storage.backend.class=" + s3Class + "\nrsm.config.storage.s3.bucket.name=logs\n"
	secretKey = "rsm.config.storage.aws.access.key.id=hunter1\nrsm.config.storage.aws.secret.access.key=hunter2\n"
)

// loadTierKeys loads a configuration for a node with or without data.
func loadTierKeys(t *testing.T, text string, formatted bool) (*Broker, *Report) {
	t.Helper()
	fsys := vfs.NewMem()
	if formatted {
		if err := vfs.MkdirAll(fsys, "/data", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFileAtomic(fsys, "/data/meta.properties", nil); err != nil {
			t.Fatal(err)
		}
	}
	return Load(Input{Text: strings.NewReader(text), Source: "p", FS: fsys, Overrides: []string{"log.dirs=/data"}})
}

func wantTier(t *testing.T, text string) *Tier {
	t.Helper()
	b, r := loadTierKeys(t, text, false)
	if err, warnings := r.Err(), r.Summary(SeverityWarning); err != nil || warnings != nil || b.Tier() == nil || !b.Bool(tierEnableKey) {
		t.Fatalf("%s: got %v and %q, want tiered storage", text, err, warnings)
	}
	if next, _ := b.With(nil, map[string]string{"log.retention.ms": "5"}); next.Tier() != b.Tier() {
		t.Error("a dynamic change has dropped the tier")
	}
	return b.Tier()
}

func TestTierURL(t *testing.T) {
	for url, want := range map[string]string{
		"file:///var/tier/": "/var/tier", "file://localhost/a%20b": "/a b", "file:/a b": "/a b", "file://./tier": "tier", "FILE:tier": "tier",
	} {
		if got := wantTier(t, TierKey+"="+url).Folder; got != filepath.FromSlash(want) {
			t.Errorf("%s: got folder %q, want %q", url, got, want)
		}
	}
	for url, want := range map[string]string{"s3://logs": "", "s3://logs/": "", "s3://logs/a/b": "a/b/", "s3://logs/a/": "a/"} {
		if got := wantTier(t, TierKey+"="+url); got.Prefix != want || got.URL != "s3://logs/"+want || got.S3.Credentials != CredentialsDefault {
			t.Errorf("%s: got %+v, want prefix %q", url, got, want)
		}
	}
	tier := wantTier(t, TierKey+"=s3://logs/a?endpoint=http://127.0.0.1:9000/&region=auto&path-style=false&credentials=instance\nrsm.config.compression.enabled=true")
	if s := tier.S3; s.Endpoint != "http://127.0.0.1:9000" || s.Region != "auto" || *s.PathStyle || s.Credentials != CredentialsInstance || !tier.Compression {
		t.Errorf("got %+v and %+v", tier, s)
	}
}

func TestTierPluginKeys(t *testing.T) {
	text := s3Keys + secretKey + `rsm.config.key.prefix=east-
rsm.config.chunk.size=700
rsm.config.storage.s3.region=eu-west-1
rsm.config.storage.s3.api.call.timeout=2000
rsm.config.encryption.enabled=true
rsm.config.encryption.key.pair.id=b
rsm.config.encryption.key.pairs=b
rsm.config.encryption.key.pairs.b.public.key.file=public.pem
rsm.config.encryption.key.pairs.b.private.key.file=private.pem
rsm.config.fetch.chunk.cache.class=io.aiven.kafka.tieredstorage.fetch.cache.DiskChunkCache
rsm.config.fetch.chunk.cache.size=17179869184
rlmm.config.remote.log.metadata.topic.num.partitions=5
rlmm.config.remote.log.metadata.common.client.security.protocol=SSL
remote.log.storage.manager.class.path=/opt/plugin/*
remote.log.metadata.manager.listener.name=PLAINTEXT
`
	renamed := strings.NewReplacer("rsm.config.", "s.", "rlmm.config.", "m.").Replace(text) + storagePrefixKey + "=s.\n" + catalogPrefixKey + "=m.\n"
	for _, text := range []string{text, renamed} {
		tier := wantTier(t, text)
		s, m := tier.S3, tier.Metadata
		got := fmt.Sprintln(tier.URL, tier.ChunkSize, tier.EncryptionKeyID, tier.KeyPairs[0].PrivateKeyFile, tier.CacheSize, s.Region, s.CallTimeout == 2*time.Second,
			s.SecretAccessKey.Reveal(), m.Partitions, m.ReplicationFactor(1), m.MinISR(1), m.ReplicationFactor(5), m.MinISR(5))
		if want := "s3://logs/east- 700 b private.pem 0 eu-west-1 true hunter2 5 1 1 3 2\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if tier := wantTier(t, tierEnableKey+"=true\n"+storageClassKey+"="+localClass+"\nrsm.config.dir=/remote"); !tier.LocalLayout || tier.Folder != "/remote" {
		t.Errorf("got %+v", tier)
	}
}

// Settings that gregor cannot use are errors. With Kafka's keys, on a node that has data, they are warnings.
func TestUnusableTier(t *testing.T) {
	for _, c := range [][2]string{
		{aivenKeys, "p:1: rsm.config.storage.backend.class is not set"},
		{aivenKeys + "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage", "p:3: rsm.config.storage.backend.class=io"},
		{aivenKeys + "rsm.config.storage.backend.class=com.example.Storage", "no other backend"},
		{azureKeys, "azure.account.name is not set"},
		{azureKeys + "rsm.config.storage.azure.container.name=Logs", "container.name=Logs"},
		{azureKeys + "rsm.config.storage.azure.account.key=hunter2!", "account.key: want an account key"},
		{azureKeys + "rsm.config.storage.azure.sas.token=hunter2", "sas.token: want a shared access signature"},
		{azureKeys + "rsm.config.storage.azure.endpoint.url=https://127.0.0.1/?sig=hunter2", "endpoint.url: want"},
		{azureKeys + "rsm.config.storage.azure.connection.string=AccountKey=hunter22", "AccountName or BlobEndpoint"},
		{azureKeys + "rsm.config.storage.azure.connection.string=AccountName=acme", "either AccountKey or"},
		{azureKeys + "rsm.config.storage.azure.account.key=hunter22\nrsm.config.storage.azure.sas.token=sig=hunter2", "both give credentials"},
		{s3Keys + "rsm.config.segment.format=iceberg", "rsm.config.segment.format=iceberg"},
		{s3Keys + storageClassKey + "=com.example.Manager", storageClassKey + "=com.example.Manager"},
		{s3Keys + catalogClassKey + "=com.example.Manager", catalogClassKey + "=com.example.Manager"},
		{s3Keys + "rsm.config.chunk.size=4M", "rsm.config.chunk.size=4M"},
		{s3Keys + "rsm.config.key.prefix=../a", "rsm.config.key.prefix"},
		{s3Keys + "rsm.config.encryption.enabled=true", "rsm.config.encryption.key.pair.id is not set"},
		{s3Keys + "rsm.config.storage.s3.storage.class=DEEP_ARCHIVE", "storage.class=DEEP_ARCHIVE"},
		{s3Keys + "rsm.config.storage.s3.endpoint.url=http://a:hunter2@127.0.0.1", "endpoint.url: want"},
		{s3Keys + "rsm.config.storage.aws.secret.access.key=hunter2", "want both"},
		{s3Keys + secretKey + "rsm.config.storage.aws.credentials.file=f", "both give credentials"},
		{s3Keys + "rsm.config.storage.aws.credentials.provider.class=com.example.Provider", "provider.class=com.example"},
		{s3Keys + "rlmm.config.remote.log.metadata.topic.num.partitions=0", "num.partitions=0"},
		{TierKey + "=/var/tier", wantTierURL},
		{TierKey + "=file://var/tier", "three slashes"},
		{TierKey + "=s3://a:hunter2@logs", "without credentials"},
		{TierKey + "=s3://a:hunter2/x@logs", wantTierURL},
		{TierKey + "=s3://logs?secret=hunter2", `unknown parameter "secret"`},
		{TierKey + "=s3://logs?endpoint=127.0.0.1:9000", "parameter endpoint"},
		{TierKey + "=s3://127.0.0.1:9000/logs", "?endpoint="},
		{TierKey + "=s3://logs?sse=kms", "parameter sse: want one value, which is AES256"},
		{TierKey + "=s3://logs?sse=AES256&sse-kms-key-id=alias/a", "want sse=aws:kms"},
		{TierKey + "=s3://logs?sse=aws:kms&sse-kms-key-id=a%0Ab", "parameter sse-kms-key-id"},
		{TierKey + "=azure://acme", "a container name"},
		{TierKey + "=azure://acme.blob.core.windows.net/logs", "an account name"},
		{TierKey + "=azure://acme:hunter2@acme/logs", "without credentials"},
		{TierKey + "=azure://acme/logs?sv=1&sig=hunter2", "AZURE_STORAGE_SAS_TOKEN"},
		{TierKey + "=azure://acme/logs?key=hunter2", `unknown parameter "key"`},
		{TierKey + "=azure://acme/logs?credentials=chain", "parameter credentials"},
		{TierKey + "=azure://acme/logs?endpoint=http://127.0.0.1/a/b", "parameter endpoint"},
		{TierKey + "=azure://acme/logs/a.", "a dot before a slash"},
		{TierKey + "=azure://acme/logs\nrsm.config.storage.azure.account.name=acme", "account.name cannot be combined"},
		{TierKey + "=azure://acme/logs\nrsm.config.storage.azure.connection.string=AccountName=other;AccountKey=hunter22", "for the account other"},
		{TierKey + "=s3://logs/a/../b", "a prefix"},
		{TierKey + "=s3://logs\nrsm.config.key.prefix=a", "rsm.config.key.prefix cannot be combined"},
		{TierKey + "=s3://logs\n" + tierEnableKey + "=false", "contradicts"},
	} {
		for _, formatted := range []bool{false, true} {
			b, r := loadTierKeys(t, c[0], formatted)
			got := fmt.Sprint(r.Err())
			if formatted && !strings.HasPrefix(c[0], TierKey) {
				got = fmt.Sprint(r.Summary(SeverityWarning))
				if r.Err() != nil || b.TierError() == nil {
					t.Errorf("%s: got %v and %v on a node with data", c[0], r.Err(), b.TierError())
				}
			}
			if !strings.Contains(got, c[1]) || b.Tier() != nil || b.Bool(tierEnableKey) {
				t.Errorf("%s: got %s, want %s and no tiered storage", c[0], got, c[1])
			}
			if all := fmt.Sprint(r.Problems(), r.Origins()); strings.Contains(all, "hunter") {
				t.Errorf("a secret is shown: %s", all)
			}
		}
	}
}

func TestTierWarnings(t *testing.T) {
	for text, want := range map[string]string{
		tierEnableKey + "=true":                     "tiered storage stays off",
		"rsm.config.chunk.size=5":                   "is not true: rsm.config.chunk.size",
		s3Keys + "rsm.config.encryption.enable=yes": "did you mean rsm.config.encryption.enabled?",
	} {
		if _, r := loadTierKeys(t, text, false); r.Err() != nil || !strings.Contains(fmt.Sprint(r.Summary(SeverityWarning)), want) {
			t.Errorf("%s: got %v and %q, want the warning %s", text, r.Err(), r.Summary(SeverityWarning), want)
		}
	}
}

func TestTierSecretsAreHidden(t *testing.T) {
	b, r := loadTierKeys(t, s3Keys+secretKey, false)
	all := fmt.Sprintf("%+v %#v %v", b.Tier().S3, b.Tier().S3, r.Origins())
	for _, e := range b.Describe() {
		for _, s := range e.Synonyms {
			if s.Value != nil {
				all += *s.Value
			}
		}
	}
	if strings.Contains(all, "hunter") {
		t.Errorf("a secret is shown: %s", all)
	}
}

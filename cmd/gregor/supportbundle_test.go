package main

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"io"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// unpack returns the files of a support bundle, with the profiles decompressed.
func unpack(t *testing.T, path string) map[string]string {
	t.Helper()
	archive, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	files := map[string]string{}
	for _, f := range archive.File {
		text, err := fs.ReadFile(archive, f.Name)
		if err == nil && strings.HasSuffix(f.Name, ".pprof") {
			var profile io.Reader
			if profile, err = gzip.NewReader(bytes.NewReader(text)); err == nil {
				text, err = io.ReadAll(profile)
			}
		}
		if err != nil {
			t.Fatalf("%s: %v", f.Name, err)
		}
		files[f.Name] = string(text)
	}
	return files
}

// A real process has a marker in each kind of secret, in its command line and environment, and in a record.
func TestSupportBundleHasNoSecretsOrRecords(t *testing.T) {
	var secrets []string
	plant := func(kind string) string {
		secrets = append(secrets, "planted"+kind+"marker")
		return secrets[len(secrets)-1]
	}
	buckets := s3mem.New()
	if err := buckets.CreateBucket("logs"); err != nil {
		t.Fatal(err)
	}
	store := httptest.NewServer(gofakes3.New(buckets).Server())
	defer store.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", plant("s3id"))
	t.Setenv("AWS_SECRET_ACCESS_KEY", plant("s3key"))
	t.Setenv("AWS_SESSION_TOKEN", plant("s3token"))
	t.Setenv("AWS_REGION", "us-east-1")
	tmp, password := t.TempDir(), plant("scram")
	args := []string{"--tier", "s3://logs?endpoint=" + store.URL, "--add-scram", "SCRAM-SHA-256=[name=admin,password=" + password + "]"}
	for _, setting := range []string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN", "offsets.topic.num.partitions=1",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="` + plant("jaas") + `";`,
		"ssl.keystore.password=" + plant("keystore"), "ssl.keystore.key=" + plant("key"), "delegation.token.secret.key=" + plant("tokenkey"),
		"gregor.http.token=" + plant("http"), "sasl.kerberos.kinit.cmd=login -p " + plant("command"), "vendor.license=" + plant("unknown"),
		"sasl.oauthbearer.token.endpoint.url=http://id:" + plant("user") + "@" + store.Listener.Addr().String() + "/" + plant("path") + "?key=" + plant("query"),
		"sasl.oauthbearer.jwks.endpoint.url=" + store.URL + "/" + plant("keyspath") + "?a=" + plant("keysquery"),
	} {
		args = append(args, "--set", setting)
	}
	_, stdin, ready := startEphemeral(t, tmp, args...)
	defer stdin.Close()
	client := filepath.Join(tmp, "client.properties")
	properties := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=" +
		`org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="` + password + `";`
	if err := os.WriteFile(client, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GREGOR_BROKER", ready.BootstrapServers)
	t.Setenv("GREGOR_COMMAND_CONFIG", client)

	mustRun(t, "", "topics create orders -c remote.storage.enable=true")
	mustRun(t, "", "configs set broker:1 listener.name.other.ssl.key.password="+plant("dynamic")+" --force")
	var tokens []struct{ HMAC string }
	if err := json.Unmarshal([]byte(mustRun(t, "", "tokens create --json")), &tokens); err != nil || len(tokens) != 1 || len(tokens[0].HMAC) < 80 {
		t.Fatalf("got the tokens %q and %v", tokens, err)
	}
	hmac, _ := base64.StdEncoding.DecodeString(tokens[0].HMAC)
	secrets = append(secrets, string(hmac))
	kafka, err := admin.Brokers{Addresses: []string{ready.BootstrapServers}, ConfigFile: client}.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	record := &kgo.Record{
		Topic: "orders", Key: []byte(plant("recordkey")), Value: []byte(plant("recordvalue")),
		Headers: []kgo.RecordHeader{{Key: plant("headerkey"), Value: []byte(plant("headervalue"))}},
	}
	if err := kafka.ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
	offsets := kadm.Offsets{"orders": {0: {Topic: "orders", LeaderEpoch: -1, Metadata: plant("commit")}}}
	if err := kadm.NewClient(kafka).CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(tmp, "bundle.zip")
	output := mustRun(t, "", "support-bundle "+path+" --cpu-profile 10ms --timeout 2m --data "+ready.Nodes[0].DataDirs[0])
	files := unpack(t, path)
	files["standard output"] = output
	for name, want := range map[string]string{
		"standard output": ", complete", "manifest.json": `"complete": true`, "cluster/topics.json": `"orders"`, "cluster/groups.json": `"billing"`,
		"nodes/1/configs.json": store.URL + "/[hidden]", "nodes/1/metrics.txt": "go_goroutines", "nodes/1/goroutines.txt": "internal/net/wire",
		"nodes/1/heap.pprof": "inuse_space", "nodes/1/cpu.pprof": "nanoseconds", "local/1/health.json": `"running"`, "local/1/heap.pprof": "inuse_space",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s: got %.300q, want it to contain %q", name, files[name], want)
		}
	}
	for name, text := range files {
		for _, secret := range secrets {
			for _, form := range []string{secret, base64.RawStdEncoding.EncodeToString([]byte(secret)), hex.EncodeToString([]byte(secret))} {
				if strings.Contains(text, form) {
					t.Errorf("%s contains %q", name, form)
				}
			}
		}
	}
	if info, err := os.Stat(path); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("got %v and %v, want a file that only its owner can read", info, err)
	}

	// The node's socket is enough for an archive, which then is incomplete.
	path = filepath.Join(tmp, "local.zip")
	expect(t, "support-bundle "+path+" -b 127.0.0.1:1 --cpu-profile 0 --timeout 2m --data "+ready.Nodes[0].DataDirs[0], 1, "missing cluster/, nodes/: cannot connect")
	if files := unpack(t, path); !strings.Contains(files["manifest.json"], `"complete": false`) || files["local/1/metrics.txt"] == "" {
		t.Errorf("got the manifest %s, want an incomplete one with the local node's metrics", files["manifest.json"])
	}
}

func TestSupportBundleWritesNoFileOnFailure(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("old.zip", []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, "support-bundle old.zip -b 127.0.0.1:1 --data .", 2, "old.zip already exists")
	expect(t, "support-bundle -b 127.0.0.1:1", 2, "--data")
	expect(t, "support-bundle --cpu-profile 1h", 2, "at most 30s")
	text, _ := os.ReadFile("old.zip")
	if left, err := os.ReadDir("."); err != nil || len(left) != 1 || string(text) != "old" {
		t.Errorf("got the files %v, %q in old.zip and %v, want no change", left, text, err)
	}
}

package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func TestMirrorSourceHasNoSecret(t *testing.T) {
	t.Chdir(t.TempDir())
	dir, _ := os.Getwd()
	read := func(lines ...string) (*MirrorSource, error) {
		if err := os.WriteFile("old.properties", []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		return ReadMirrorSource("old.properties")
	}
	file, store := filepath.Join(dir, "old.properties"), filepath.Join(dir, "ca.pem")
	reference := func(key string) string { return "${file:" + file + ":" + key + "}" }
	const endpoint = "sasl.oauthbearer.token.endpoint.url"
	got, err := read("bootstrap.servers=a:1, b:2", "security.protocol=SASL_SSL ", "acks=all", "basic.auth.user.info=me:pencil",
		`sasl.jaas.config=a.PlainLoginModule required \`, `  username="me" password="pencil";`, "ssl.truststore.location=ca.pem", "ssl.key.password=",
		"ssl.keystore.password=${directory:/run/secrets:store}", "ssl.endpoint.identification.algorithm=", endpoint+"=https://me:pencil@idp/token",
		"ssl.keystore.certificate.chain=-----BEGIN PRIVATE KEY----- pencil")
	want := &MirrorSource{
		Bootstrap: []string{"a:1", "b:2"},
		Properties: map[string]string{
			"security.protocol": "SASL_SSL", "sasl.jaas.config": reference("sasl.jaas.config"), "ssl.truststore.location": store,
			"ssl.keystore.password": "${directory:/run/secrets:store}", "ssl.endpoint.identification.algorithm": "", endpoint: reference(endpoint),
			"ssl.keystore.certificate.chain": reference("ssl.keystore.certificate.chain"),
		},
		Secrets: []string{"sasl.jaas.config", endpoint, "ssl.keystore.certificate.chain"}, Files: []string{store, file},
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v, -want +got\n%s", err, diff)
	}
	if got, err := read("sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;"); err != nil || got.Files != nil {
		t.Errorf("a login module without options: got %+v, %v, want no reference", got, err)
	}
	if _, err := read(`sasl.jaas.config=a.PlainLoginModule required username="pencil" password="${env:PASSWORD}";`); err == nil || strings.Contains(err.Error(), "pencil") {
		t.Errorf("a reference inside a value: got %v, want an error without the value", err)
	}
}

func TestVerifyMirrorContinues(t *testing.T) {
	var requests [][]mirroring.Position
	v, err := verifyMirror("m", func(*MirrorVerification) {}, func(from []mirroring.Position) (list []mirroring.Comparison, _ error) {
		requests = append(requests, from)
		if from == nil {
			return []mirroring.Comparison{
				{Topic: "done", Next: 5, Batches: 1, Complete: true}, {Topic: "long", First: 2, Next: 10, Batches: 2},
				{Topic: "differs", Next: 3, Difference: "offset 3"}, {Topic: "stuck", First: 1, Next: 4, Batches: 1},
			}, nil
		}
		for _, p := range from {
			c := mirroring.Comparison{Topic: p.Topic, First: p.Offset, Next: p.Offset}
			if p.Topic == "long" {
				c.Next, c.Batches, c.Compacted, c.Complete = p.Offset+10, 2, 1, p.Offset == 20
			}
			list = append(list, c)
		}
		return list, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []mirroring.Comparison{
		{Topic: "done", Next: 5, Batches: 1, Complete: true}, {Topic: "long", First: 2, Next: 30, Batches: 6, Compacted: 2, Complete: true},
		{Topic: "differs", Next: 3, Difference: "offset 3"}, {Topic: "stuck", First: 1, Next: 4, Batches: 1, Error: "the comparison does not advance"},
	}
	if diff := cmp.Diff(want, v.Partitions); diff != "" || v.Equal() {
		t.Errorf("equal: %v, -want +got\n%s", v.Equal(), diff)
	}
	if diff := cmp.Diff([]mirroring.Position{{Topic: "long", Offset: 10}, {Topic: "stuck", Offset: 4}}, requests[1]); diff != "" {
		t.Errorf("second request: -want +got\n%s", diff)
	}
}

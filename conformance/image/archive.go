//go:build linux

package main

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

const maxSize = 25.75e6

func (s *suite) checkArchive() {
	s.check(fmt.Sprintf("the compressed image has %.1f MB, at most %v", float64(s.image.Size)/1e6, maxSize/1e6), func(t *trial) {
		t.require(s.image.Size <= maxSize, "%d bytes", s.image.Size)
	})
	// Skopeo reads archives with the same library as podman, and verifies every digest that it copies.
	s.check("skopeo reads the archive as an OCI layout", func(t *trial) {
		t.host("skopeo", "--insecure-policy", "copy", "oci-archive:"+s.image.Archive, "dir:"+filepath.Join(s.dir, "copy"))
	})
	s.check("skopeo reads the archive in Docker's format", func(t *trial) {
		var image struct {
			Architecture string
			Config       sandbox.Config
		}
		t.must(json.Unmarshal(t.host("skopeo", "inspect", "--config", "--raw", "docker-archive:"+s.image.Archive+":gregor:dev"), &image))
		c := image.Config
		t.require(image.Architecture == runtime.GOARCH && c.User == "1000" && c.StopSignal == "SIGTERM" && len(c.Volumes) == 1 &&
			c.Entrypoint == nil && c.Healthcheck.Test != nil && c.Labels["org.opencontainers.image.version"] == "dev", "%+v", image)
	})
	s.check("the image has CA certificates, licenses and the addresses of the sources", func(t *trial) {
		read := func(name string) []byte {
			data, err := os.ReadFile(filepath.Join(s.image.RootFS(), name))
			t.must(err)
			return data
		}
		bundle := read("etc/ssl/certs/ca-certificates.crt")
		t.require(x509.NewCertPool().AppendCertsFromPEM(bundle) && strings.Count(string(bundle), "\n-----BEGIN") > 100, "too few CA certificates")
		for name, text := range map[string]string{
			"doc/SOURCES": "source package: busybox=1:", "doc/bash-static/copyright": "GPL-3", "doc/busybox-static/copyright": "GPL-2",
			"common-licenses/GPL-2": "Version 2", "common-licenses/GPL-3": "Version 3", "doc/gregor/LICENSE": "Apache License",
		} {
			t.require(strings.Contains(string(read("usr/share/"+name)), text), "/usr/share/%s lacks %q", name, text)
		}
	})
}

func (s *suite) secondBuild(t *trial) {
	second := filepath.Join(s.dir, "second.tar")
	t.must(sandbox.Build(t, s.binary, second))
	t.host("cmp", s.image.Archive, second)
}

// arm64 starts each of the image's three programs through QEMU, so that the kernel needs no binfmt handler.
func (s *suite) arm64(t *trial) {
	qemu, err := exec.LookPath("qemu-aarch64-static")
	t.must(err)
	archive := filepath.Join(s.dir, "arm64.tar")
	t.must(sandbox.Build(t, filepath.Join(s.dir, "gregor-arm64"), archive, "-arch", "arm64"))
	t.image, err = sandbox.Load(archive, "arm64")
	t.must(err)
	defer t.image.Close()
	t.require(t.image.Size <= maxSize, "%d bytes", t.image.Size)
	c := t.start(sandbox.Spec{
		Cmd: []string{"/qemu", "/usr/bin/gregor", "serve", "--env"}, ReadOnly: true,
		Mounts: []sandbox.Mount{{Source: qemu, Target: "/qemu", ReadOnly: true}},
	})
	t.must(c.WaitHealthy(t, "CMD", "/qemu", "/usr/bin/gregor", "health"))
	r, err := c.Exec(t, "/qemu", "/bin/bash", "-ec", `</dev/tcp/localhost/9092
		/qemu /usr/bin/uname -m | /qemu /usr/bin/kafka-console-producer.sh --bootstrap-server localhost:9092 --topic t
		/qemu /usr/bin/gregor consume t --from beginning -n 1`)
	t.must(err)
	t.require(r.Code == 0 && r.Stdout == "aarch64\n", "%v", r)
	t.stops(c)
}

//go:build linux

package main

import (
	"bytes"
	"encoding/xml"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

var (
	s3Delay    = flag.Duration("s3.delay", 30*time.Millisecond, "the time that the S3 stand-in adds to every request")
	s3Parallel = flag.Int("s3.parallel", 8, "the number of parallel ranged GETs that -what tiers3 compares a consumer with")
	s3Served   = flag.Bool("s3.serve", false, "only serve S3 on the inherited socket; used by -what tiers3 and tierlatency")
)

const (
	bucket = "tier"
	s3Node = 20 // selects the last of a server's ports
)

// serveS3 runs the S3 stand-in, which keeps its objects in memory. It has its own process, so that its garbage
// collection does not delay the clients.
func serveS3() {
	listener, err := net.FileListener(os.NewFile(3, "listener"))
	objects := s3mem.New()
	if err = errors.Join(err, objects.CreateBucket(bucket)); err != nil {
		log.Fatal(err)
	}
	handler := gofakes3.New(objects).Server()
	log.Fatal(http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(*s3Delay)
		handler.ServeHTTP(w, r)
	})))
}

// s3Tier starts the S3 stand-in as process 0 of the cluster, and returns the settings for it.
func s3Tier(c *cluster) string {
	listener, err := net.Listen("tcp", address(s3Node))
	c.must(err)
	socket, err := listener.(*net.TCPListener).File()
	c.must(err)
	self, err := os.Executable()
	c.must(err)
	cmd := exec.Command(self, "-s3.serve", "-s3.delay", s3Delay.String())
	cmd.Stderr, cmd.ExtraFiles = os.Stderr, []*os.File{socket}
	c.must(cmd.Start())
	c.processes[0] = cmd
	c.must(errors.Join(socket.Close(), listener.Close()))
	return tierProperties + `remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager
rsm.config.chunk.size=4194304
rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage
rsm.config.storage.aws.access.key.id=test
rsm.config.storage.aws.secret.access.key=testsecret
rsm.config.storage.s3.region=us-east-1
rsm.config.storage.s3.path.style.access.enabled=true
rsm.config.storage.s3.bucket.name=` + bucket + `
rsm.config.storage.s3.endpoint.url=http://` + address(s3Node) + "\n"
}

// downloadLogs reads the .log objects with parallel ranged GETs, discards the bytes, and returns the throughput in MB/s.
func (c *cluster) downloadLogs() float64 {
	const rangeBytes = 4 << 20
	client, base := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: *s3Parallel}}, "http://"+address(s3Node)+"/"+bucket
	defer client.CloseIdleConnections()
	var listing struct {
		Contents []struct {
			Key  string
			Size int64
		}
	}
	resp, err := client.Get(base + "?list-type=2")
	c.must(err)
	c.must(errors.Join(xml.NewDecoder(resp.Body).Decode(&listing), resp.Body.Close()))
	requests, began, total := make(chan *http.Request), time.Now(), int64(0)
	var workers sync.WaitGroup
	for range *s3Parallel {
		workers.Go(func() {
			buffer := make([]byte, rangeBytes)
			for req := range requests {
				resp, err := client.Do(req)
				c.must(err)
				if resp.StatusCode/100 != 2 {
					c.must(fmt.Errorf("GET %s: %s", req.URL, resp.Status))
				}
				_, err = io.ReadFull(resp.Body, buffer[:resp.ContentLength])
				c.must(errors.Join(err, resp.Body.Close()))
			}
		})
	}
	for _, object := range listing.Contents {
		for at := int64(0); at < object.Size && strings.HasSuffix(object.Key, ".log"); at += rangeBytes {
			req, err := http.NewRequest(http.MethodGet, base+"/"+object.Key, nil)
			c.must(err)
			end := min(at+rangeBytes, object.Size)
			req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", at, end-1))
			requests <- req
			total += end - at
		}
	}
	close(requests)
	workers.Wait()
	return float64(total) / 1e6 / time.Since(began).Seconds()
}

// putObject stores an object in the stand-in.
func (c *cluster) putObject(key string, data []byte) {
	c.must(c.requestObject(http.MethodPut, key, bytes.NewReader(data), nil))
}

// getObject fills buffer with the start of an object.
func (c *cluster) getObject(key string, buffer []byte) {
	c.must(c.requestObject(http.MethodGet, key, nil, buffer))
}

func (c *cluster) requestObject(method, key string, body io.Reader, buffer []byte) error {
	req, err := http.NewRequest(method, "http://"+address(s3Node)+"/"+bucket+"/"+key, body)
	if err != nil {
		return err
	}
	if len(buffer) > 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=0-%d", len(buffer)-1))
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s", method, req.URL, resp.Status)
	}
	_, err = io.ReadFull(resp.Body, buffer)
	return err
}

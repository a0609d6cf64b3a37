//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
)

// securedValues use the Secrets of createSecrets.
const securedValues = "tls: {secretName: gregor-tls}\nauth: {secretName: gregor-users}\n"

// awkward is in every password. It has characters that are special to the shell, JAAS, properties and config providers.
const awkward = ` pa"ss\w,or=d]'$(x) ${env:HOME}#é&`

// createSecrets creates a certificate as the manual says, and users with awkward passwords.
func (c *cluster) createSecrets() {
	c.follow("TLS and authentication", 0)
	c.setUsers(map[string]string{"admin": awkward + "admin\n", "node": awkward + `node"`, "app": awkward + "app"})
	c.secured = true
}

// setUsers creates or replaces the Secret gregor-users.
func (c *cluster) setUsers(passwords map[string]string) {
	c.sh("rm -rf users; mkdir users")
	for user, password := range passwords {
		c.write("users/"+user, password)
	}
	c.sh("kubectl create secret generic gregor-users --from-file=users --dry-run=client -o yaml | kubectl apply -f -")
}

// clientPod has the files of the verifier in /client.
const clientPod = `
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 0
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: client, emptyDir: {}}]
  containers:
    - name: client
      image: %s
      command: [sleep, "100000"]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: client, mountPath: /client}]
`

func (c *cluster) startClientPod() {
	c.write("client.yaml", fmt.Sprintf(clientPod, c.image))
	c.sh("kubectl apply -f client.yaml; kubectl wait --for=condition=Ready --timeout=%v pod/client", patience)
}

// upload writes a file of the client's pod.
func (c *cluster) upload(local, name string) {
	c.sh(`kubectl exec -i client -- bash -c 'cd /client && cat >new && chmod +x new && mv new %s' <'%s'`, name, local)
}

func (c *cluster) bootstrapServer() string {
	return "gregor." + c.namespace + ".svc.cluster.local:9092"
}

// A session controls a verifier in the client's pod.
type session struct {
	commands  io.Writer
	responses *bufio.Reader
}

// startVerifier creates the topic, and starts to produce to it through the clients' Service.
func (c *cluster) startVerifier() *session {
	c.gregor(fmt.Sprintf("topics create %s --partitions %d", topic, partitions))
	if c.secured {
		c.gregor("acls add app read,write topic:" + topic)
	}
	return c.startVerifierOfTopic()
}

// startVerifierOfTopic is like startVerifier, if the topic and its ACLs exist.
func (c *cluster) startVerifierOfTopic() *session {
	return c.startVerifierAt(c.bootstrapServer(), topic)
}

func (c *cluster) startVerifierAt(bootstrap, name string) *session {
	c.startClientPod()
	c.upload(must(os.Executable()), "chart")
	if c.secured {
		c.upload("gregor-certs/ca.crt", trustFile)
		c.upload("users/app", passwordFile)
	}
	cmd := c.command(c.ctx, "exec kubectl exec -i client -- /client/chart verifier "+bootstrap+" "+name)
	cmd.Stderr = os.Stderr
	s := &session{must(cmd.StdinPipe()), bufio.NewReader(must(cmd.StdoutPipe()))}
	try(cmd.Start())
	s.do(progressCommand)
	return s
}

// do returns the response to a command, which must succeed.
func (s *session) do(command string) string {
	must(fmt.Fprintln(s.commands, command))
	line, err := s.responses.ReadString('\n')
	response, ok := strings.CutPrefix(strings.TrimSpace(line), "ok")
	require(ok, "the verifier's %s: %s %v", command, line, err)
	return strings.TrimSpace(response)
}

// reportGap prints the longest time in which a partition acknowledged no record during a change.
func (s *session) reportGap(what string, change func()) {
	s.do(gapCommand)
	change()
	s.do(progressCommand)
	fmt.Printf("     longest gap between acknowledged records, %s: %s\n", what, s.do(gapCommand))
}

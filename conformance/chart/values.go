//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// everything sets most values, with text that needs quoting.
const everything = `
replicas: 5
clusterId: MkU3OEVBNTcwNTJENDM2Qk
fullnameOverride: "on"
image: {repository: "registry.example:5000/gregor", digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
imagePullSecrets: [{name: "123"}]
config: {super.users: "User:ops", ssl.key.password: "${env:KEY}", gregor.console.schema.registry.url: "https://a:${env:KEY}@registry.example"}
nodeConfig: {"4": {num.replica.fetchers: 4}}
tls: {secretName: "true"}
auth: {secretName: "1e3"}
registry: {enabled: true}
backup: {schedule: "@daily", url: /backups/a, args: [--throttle, "1000"], envSecretName: "1", keySecretName: "no", claimName: "2", keepDaily: 7, alertAfterHours: 26}
restore: {backup: "1", args: [--exclude, "no"]}
rack: {podLabel: topology.kubernetes.io/zone}
service: {annotations: {note: "a: b # {{ c }}"}}
external: {type: LoadBalancer, domain: example.org, sourceRanges: [192.0.2.0/24], annotations: {internal: "true"}}
persistence: {size: 1Ti, storageClass: "no"}
serviceMonitor: {enabled: true, labels: {release: "1"}, relabelings: [{targetLabel: a, replacement: b}]}
podAntiAffinity: required
affinity: {nodeAffinity: {}}
nodeSelector: {disk: "1"}
tolerations: [{operator: Exists}]
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]
priorityClassName: "null"
serviceAccountName: kafka
podAnnotations: {note: "two\nlines"}
podLabels: {team: "yes"}
extraEnv: [{name: KEY, valueFrom: {secretKeyRef: {name: keys, key: key}}}]
extraVolumes: [{name: more, emptyDir: {}}]
extraVolumeMounts: [{name: more, mountPath: /more}]
apply: "topics: {a: {}}\n---"
`

// nothing removes every value that can be removed.
const nothing = `
replicas: 1
config:
nodeConfig:
podLabels:
registry:
http:
backup:
restore:
podAnnotations:
affinity:
resources:
podSecurityContext:
securityContext:
podAntiAffinity: none
checkBeforeUpgrade: false
canStopTimeoutSeconds: 0
podDisruptionBudget: {enabled: false}
persistence: {enabled: false}
serviceMonitor: {enabled: true, labels: null}
external: {type: NodePort, hosts: ["2001:db8::1"], annotations: null, allowAnonymous: true}
`

func (c chart) checkManifests() {
	all := []string{"", everything, nothing}
	for _, block := range regexp.MustCompile("(?s)```yaml\n# values.yaml\n(.*?)```").FindAllStringSubmatch(c.read(manualPath), -1) {
		all = append(all, block[1])
	}
	require(len(all) > 3, "%s has no values.yaml", manualPath)
	var rendered []string
	for _, values := range all {
		must(c.helm(values, "lint", "--strict", chartPath))
		rendered = append(rendered, must(c.template(values)))
		checkServices(parseManifests(rendered[len(rendered)-1]))
	}
	longName := must(c.helm("", "template", "3."+strings.Repeat("x", 51), chartPath))
	checkServices(parseManifests(longName))

	versions := []string{"1.37"}
	if os.Getenv("LONG") != "" {
		versions = append(versions, "1.27") // the oldest that Chart.yaml allows
	}
	for _, version := range versions {
		cmd := exec.Command("python3", "-m", "kubernetes_validate", "--strict", "--kubernetes-version", version, "-")
		cmd.Stdin = strings.NewReader(strings.Join(rendered[:3], "\n"))
		out, err := cmd.CombinedOutput()
		require(err == nil && strings.Count(string(out), "passed for resource statefulset") == 3 && !strings.Contains(string(out), "ERROR"), "%v\n%s", err, out)
	}
}

// checkServices checks that the Services have valid names and select ports of the pods.
func checkServices(list manifests) {
	pod, validName := list.pod(), regexp.MustCompile(`^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$`)
	for _, m := range list {
		if m.Kind != "Service" {
			continue
		}
		require(validName.MatchString(m.Metadata.Name), "invalid Service name %q", m.Metadata.Name)
		for key, value := range m.Spec.Selector {
			require(pod.Metadata.Labels[key] == value || key == "statefulset.kubernetes.io/pod-name", "Service %s selects %s=%v", m.Metadata.Name, key, value)
		}
		for _, p := range m.Spec.Ports {
			pod.Spec.Containers[0].port(p.TargetPort)
		}
	}
}

func (c chart) checkRegistry() {
	off := must(c.template(""))
	require(!strings.Contains(off, "8081") && !strings.Contains(off, "gregor.registry"), "the registry is on by default:\n%s", off)
	require(must(c.template("registry: null")) == off, "values without the key registry, as after --reuse-values, change the manifests")

	for values, encrypted := range map[string]bool{"": false, "tls: {secretName: a}": true} {
		list := c.render("registry: {enabled: true}\n" + values)
		pod := list.pod()
		for _, file := range []string{"node-0.properties", "broker.properties"} {
			contains(pod.Metadata.Annotations["gregor.config/"+file], "gregor.registry.listener=:8081\n", fmt.Sprintf("gregor.registry.tls=%t\n", encrypted))
		}
		for _, name := range []string{releaseName, releaseName + "-headless"} {
			ports := list.find("Service", name).Spec.Ports
			require(pod.Spec.Containers[0].port(ports[len(ports)-1].TargetPort) == 8081, "the Service %s does not lead to the registry", name)
		}
	}
	for step, open := range []bool{false, true, true, false, false} {
		text := must(c.template(fmt.Sprintf("%sregistry: {enabled: true}\nsecurityChange: {step: %d}", securedValues, step)))
		require(strings.Contains(text, "gregor.registry.anonymous=true") == open, "step %d: want anonymous clients of the registry: %t", step, open)
	}
}

func (c chart) checkExternal() {
	const tls, auth, certificates = "tls: {secretName: a}\n", "auth: {secretName: b}\n", "config: {ssl.client.auth: required}\n"
	for values, authenticates := range map[string]bool{
		"":                 false,
		auth:               true,
		tls:                false,
		certificates:       false,
		tls + certificates: true,
		tls + "config: {listener.name.external.ssl.client.auth: required}":                       true,
		tls + "config: {listener.name.client.ssl.client.auth: required}":                         false,
		tls + certificates + `nodeConfig: {"1": {listener.name.external.ssl.client.auth: none}}`: false,
		auth + "securityChange: {step: 2}":                                                       false,
		auth + "securityChange: {step: 3}":                                                       true,
	} {
		_, err := c.template(values + "\nexternal: {type: NodePort}")
		require((err == nil) == authenticates, "%s: want an error: %t, got %v", values, !authenticates, err)
		if err != nil {
			contains(err.Error(), "external.allowAnonymous=true")
			must(c.template(values + "\nexternal: {type: NodePort, allowAnonymous: true}"))
		}
	}
}

func (c chart) checkToken() {
	const generated = releaseName + "-http-token"
	for values, secret := range map[string]string{
		"":                             "",
		"tls: {secretName: a}":         "",
		securedValues:                  generated,
		"http: {tokenSecretName: own}": "own",
		securedValues + "http: {tokenSecretName: own}":              "own",
		"tls: {secretName: a}\nconfig: {ssl.client.auth: required}": generated,
		`nodeConfig: {"0": {authorizer.class.name: a}}`:             generated,
	} {
		text := must(c.template(values + "\nserviceMonitor: {enabled: true}"))
		require(strings.Contains(text, "kind: Secret") == (secret == generated), "%s: want a generated Secret: %t", values, secret == generated)
		if secret == "" {
			require(!strings.Contains(text, "name: http-token") && !strings.Contains(text, "authorization:"), "%s: an open cluster has a token", values)
			continue
		}
		contains(text, fmt.Sprintf("secretName: %q", secret), fmt.Sprintf("credentials: {name: %q, key: token}", secret))
	}
}

func (c chart) checkRejections() {
	for values, named := range map[string]string{
		`replicaCount: 3`:                   "replicaCount",
		`tls: {secret: a}`:                  "secret",
		`resources: {limits: {memroy: 1G}}`: "memroy",
		`restore: {backup: latest}`:         "needs backup.url",
		`replicas: 2`:                       "replicas",
		`updatePartition: 3`:                "would update no pod",
		`clusterId: my-cluster`:             "clusterId",
		`terminationGracePeriodSeconds: 5`:  "terminationGracePeriodSeconds",
		`rack: {names: [a], podLabel: b}`:   "names",
		`affinity: {podAntiAffinity: {}}`:   "podAntiAffinity",
		`external: {domain: example.org}`:   "type",
		`external: {type: LoadBalancer}`:    "external.hosts or external.domain",
		`nodeConfig: {"3": {a: b}}`:         "nodeConfig.3",
		`config: {num: {partitions: 3}}`:    "num",
		`config: {listeners: "A://:1"}`:     "listeners cannot be set",
		`config: {ssl.key.password: x}`:     "ssl.key.password would be readable",

		`config: {rsm.config.storage.aws.secret.access.key: x}`:                  "access.key would be readable",
		`nodeConfig: {"1": {KAFKA_DELEGATION_TOKEN_MASTER_KEY: x}}`:              "MASTER_KEY would be readable",
		`config: {gregor.console.schema.registry.url: "https://${env:U}:x@a"}`:   "url would be readable",
		`config: {sasl.jaas.config: 'A required user_a="${env:A}" user_b="x";'}`: "jaas.config would be readable",
		`backup: {schedule: "@daily", url: "s3://id:x@bucket"}`:                  "backup.envSecretName",
		`backup: {schedule: "@daily", url: "azure://acme/logs?sv=1&sig=x"}`:      "backup.envSecretName",

		`external: {type: NodePort, hosts: [a, b]}`:       "external.hosts has 2 entries",
		`{replicas: 1, config: {min.insync.replicas: 2}}`: "min.insync.replicas=2 needs more brokers",
		`config: {gregor.registry.listener: ":8081"}`:     "registry.enabled",
		`registry: {enable: true}`:                        "enable",
		`config: {gregor.http.token: "${env:TOKEN}"}`:     "http.tokenSecretName",
	} {
		_, err := c.template(values)
		require(err != nil, "%s was accepted", values)
		_, message, _ := strings.Cut(err.Error(), "Error:")
		require(strings.Contains(message, named), "the error does not name %s: %v", named, err)
	}
}

// checkPartition also removes the value, as --reuse-values does after an earlier chart.
func (c chart) checkPartition() {
	for values, want := range map[string]int{"": 0, "updatePartition: null": 0, "updatePartition: 2": 2} {
		got := c.render(values).statefulSet().Spec.Strategy.RollingUpdate.Partition
		require(got != nil, "%q: the StatefulSet has no partition", values)
		require(*got == want, "%q: the partition is %d, want %d", values, *got, want)
	}
}

func (c chart) checkUpgrades() {
	clusterID := func(list manifests) string {
		args := list.pod().Spec.Containers[0].Args
		i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--cluster-id=") })
		require(i >= 0, "no cluster ID in %q", args)
		return strings.TrimPrefix(args[i], "--cluster-id=")
	}
	first := c.render("")
	must(uuid.Parse(clusterID(first)))
	for values, restarts := range map[string]bool{"replicas: 5": false, "updatePartition: 2": false, "replicas: 1": true, "config: {num.partitions: 2}": true, `nodeConfig: {"2": {num.partitions: 2}}`: true} {
		next := c.render(values, "--is-upgrade")
		require(clusterID(next) == clusterID(first), "%s changes the cluster ID", values)
		require(reflect.DeepEqual(next.pod(), first.pod()) != restarts, "%s: want a restart: %t", values, restarts)
	}
	require(clusterID(c.render("", "--namespace", "other")) != clusterID(first), "two namespaces have the same cluster ID")
}

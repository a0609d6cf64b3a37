# The few commands of daily work. CI calls .ci/run, which calls the same things.
STATICCHECK = go run honnef.co/go/tools/cmd/staticcheck@v0.8.2

.PHONY: build release test race lint bench generate conformance fuzz crash faults models sim planted memory flood registry-limits soak longrun

build: ## one static binary
	CGO_ENABLED=0 go build -trimpath -ldflags=-s -o gregor ./cmd/gregor

release: ## archives, packages, image, SBOM and checksums in dist/ (RELEASE_FLAGS='-targets linux/amd64 -only deb'; -h lists all)
	GOOS= GOARCH= GOAMD64= GOARM64= GOWORK=off GOFLAGS=-trimpath CGO_ENABLED=0 go -C tools/release run . $(RELEASE_FLAGS)

test: ## the README's test command (LONG=1 for the long size)
	go test ./...

race:
	go test -race ./...

lint:
	test -z "$$(gofmt -l .)"
	go vet ./...
	go fix -diff ./...
	$(STATICCHECK) ./...
	for module in bench conformance tools/*; do (cd $$module && go vet ./... && go fix -diff ./... && $(STATICCHECK) ./...) || exit 1; done
	go -C tools/crossvet run . ../.. linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

bench: ## hot paths; compare two runs with benchstat
	go test -run='^$$' -bench=. -benchmem -count=6 ./internal/storage/record ./internal/storage/segment ./internal/storage/commitlog ./internal/api

generate: ## generated code, and the reference pages in docs/
	go generate ./...
	go test ./cmd/gregor ./internal/config ./internal/extension ./internal/storage/checkpoint -run='^TestReferenceIsCurrent$$' -update
	go test ./internal/web ./internal/support/problem -run='Documented$$' -update

conformance: ## other people's clients and tools against gregor
	conformance/run $$(conformance/run --list)

fuzz: ## a minute for every decoder (FUZZTIME=10m for longer)
	.ci/fuzz $(or $(FUZZTIME),60s)

crash: ## 10,000 random crash points
	GREGOR_CRASH_POINTS=10000 go test -run=Crash -count=1 -timeout=24h ./internal/storage/segment ./internal/storage/commitlog ./internal/storage/logdir

models: ## random histories of a compacted log and of a consumer group, against models (CHECKS=15000); rare faults take thousands
	go test ./internal/storage/compaction -run='^TestModel$$' -count=1 -timeout=24h -rapid.checks=$(or $(CHECKS),15000)
	go test ./internal/coordinator/group -run='^TestConsumerModel$$' -count=1 -v -timeout=24h -rapid.checks=$(or $(CHECKS),15000)

faults: ## faults in log directories (COUNT=10000 SEED=1 ATONCE=2 FIXTURE=kraft FILES=.log,.index; FAULT='...' repeats one run)
	go test ./internal/testkit/faultdir -run='^TestFaults$$' -count=1 -v -timeout=24h -faults.count=$(or $(COUNT),1000) -faults.seed=$(or $(SEED),1) \
		-faults.atonce=$(or $(ATONCE),1) -faults.fixture='$(or $(FIXTURE),$(SUBJECT))' -faults.files='$(FILES)' -faults.one='$(FAULT)'

sim: ## whole clusters through faults (PROFILE=ordinary COUNT=10000 SEED=1 OUT=nightly-sim); internal/testkit/sim/doc.go lists the profiles
ifneq ($(filter timers timers-cluster,$(PROFILE)),)
	go test ./internal/testkit/sim/longrun -run='^TestSeeds$$' -count=1 -v -timeout=0 -seeds=$(or $(COUNT),1) -first=$(or $(SEED),1) \
		$(if $(filter timers,$(PROFILE)),-nodes=1 -duration=$(or $(DURATION),171h),-nodes=3 -duration=$(or $(DURATION),26h))
else
	go test -c -o $(or $(OUT),nightly-sim)/sim.test ./internal/testkit/sim
	exec $(abspath $(or $(OUT),nightly-sim))/sim.test -test.v -test.timeout=0 -test.run='^TestSweep$$' -sweep=$(or $(OUT),nightly-sim) \
		-profile=$(or $(PROFILE),ordinary) -seeds=$(or $(COUNT),10000) -first=$(or $(SEED),1)
endif

memory: build ## oversized requests of every API against a broker with 512 MiB, 15 minutes at most (COUNT=620 SEED=1)
	go -C bench run ./memory -gregor ../gregor -bursts=$(or $(COUNT),620) -seed=$(or $(SEED),1)

flood: build ## each kind of state against nodes with 64 MiB (FLOOD_FLAGS='-nodes 3 -limit 256 -time 1m')
	go -C bench run ./flood -gregor ../gregor $(FLOOD_FLAGS)

registry-limits: build ## each limit of the schema registry with 32 clients, in a control group of 256 MiB
	go -C bench test -count=1 -v -timeout=20m -run=InContainer ./registry -gregor '$(CURDIR)/gregor'

soak: build ## three nodes under a fault that must not cause a failover (FAULT=cpu, pause, disk or network; DURATION=10m SEED=1)
	go -C bench run ./soak -fault='$(FAULT)' -time=$(or $(DURATION),10m) -seed=$(or $(SEED),1)

longrun: ## an upgrade and 90 minutes of faults under verifying clients; needs root and 30 GB (SEED=1 LONGRUN_FLAGS='-trial -duration 6m'; -h lists all)
	bench/longrun/run.sh -seed=$(or $(SEED),1) $(LONGRUN_FLAGS)

planted: ## turns on each fault that is planted in the source, and wants a test to fail (ONEIN=20 for a sample; LONG= reports what the short size detects)
	LONG=$(if $(filter undefined,$(origin LONG)),1,$(LONG)) go test -v -vet=off -timeout=0 -run=TestPlanted $$(grep -rl --exclude-dir=.work --include='*_test.go' 'planted\.Find' . | xargs -n1 dirname | sort -u) -planted -planted.onein=$(or $(ONEIN),1)

package config

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// The Java classes that gregor implements.
const (
	aivenClass   = "io.aiven.kafka.tieredstorage.RemoteStorageManager"
	s3Class      = "io.aiven.kafka.tieredstorage.storage.s3.S3Storage"
	azureClass   = "io.aiven.kafka.tieredstorage.storage.azure.AzureBlobStorage"
	folderClass  = "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage"
	localClass   = "org.apache.kafka.server.log.remote.storage.LocalTieredStorage"
	catalogClass = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"

	noJava = ", because gregor cannot load Java classes"
)

// credentialClasses maps the credential providers of the AWS SDK, without their package, to sources.
func credentialClasses() map[string]CredentialSource {
	return map[string]CredentialSource{
		"DefaultCredentialsProvider":              CredentialsChain,
		"EnvironmentVariableCredentialsProvider":  CredentialsEnvironment,
		"WebIdentityTokenFileCredentialsProvider": CredentialsWebIdentity,
		"ProfileCredentialsProvider":              CredentialsProfile,
		"ContainerCredentialsProvider":            CredentialsContainer,
		"InstanceProfileCredentialsProvider":      CredentialsInstance,
		"AnonymousCredentialsProvider":            CredentialsAnonymous,
	}
}

// tier reads all keys. The result is meaningful only if p has no problems afterwards.
func (p *tierReader) tier() *Tier {
	rsm, t := p.broker.String(storagePrefixKey), &Tier{}
	switch class := p.text(storageClassKey); {
	case p.text(TierKey) != "":
		var err error
		if t, err = ParseTierURL(p.text(TierKey)); err != nil {
			p.fail(TierKey, fmt.Errorf("%s (--tier): %w", TierKey, err))
			return nil
		}
		p.conflict(rsm+"storage.backend.class", rsm+"storage.root", rsm+"storage.s3.bucket.name", rsm+"storage.azure.container.name",
			rsm+"key.prefix", rsm+"dir")
		if class != aivenClass {
			p.conflict(storageClassKey)
		}
		p.aiven(t, rsm)
	case class == aivenClass:
		p.backend(t, rsm)
		p.aiven(t, rsm)
	case class == localClass:
		p.local(t, rsm)
	case class == "":
		p.reject(storageClassKey, aivenClass+" with its keys, or else a store in "+TierKey)
	default:
		p.reject(storageClassKey, aivenClass+" or "+localClass+noJava)
	}
	if p.broker.String(catalogClassKey) != catalogClass {
		p.reject(catalogClassKey, catalogClass+noJava)
	}
	t.Metadata = p.metadata(p.broker.String(catalogPrefixKey) + "remote.log.metadata.")
	t.setURL()
	return t
}

// local reads the keys of Kafka's LocalTieredStorage.
func (p *tierReader) local(t *Tier, rsm string) {
	t.Key, t.LocalLayout, t.ChunkSize = rsm+"dir", true, defaultChunkSize
	t.Folder = p.required(t.Key, "the directory of the remote segments")
	if p.boolean(rsm+"delete.on.close", false) {
		p.reject(rsm+"delete.on.close", "false, because gregor does not delete the store at shutdown")
	}
	if !p.boolean(rsm+"delete.enable", true) {
		p.reject(rsm+"delete.enable", "true, because gregor always deletes expired segments")
	}
}

// backend reads the keys of Aiven's plugin that name the store.
func (p *tierReader) backend(t *Tier, rsm string) {
	switch key := rsm + "storage.backend.class"; p.text(key) {
	case s3Class:
		t.Key = rsm + "storage.s3.bucket.name"
		t.S3 = &S3{Bucket: p.text(t.Key), Credentials: CredentialsDefault}
		if !isBucketName(t.S3.Bucket) {
			p.reject(t.Key, wantBucket)
		}
	case azureClass:
		t.Key = rsm + "storage.azure.container.name"
		t.Azure = &Azure{Container: p.text(t.Key), Credentials: AzureDefault}
		if !isContainerName(t.Azure.Container) {
			p.reject(t.Key, wantContainer)
		}
	case folderClass:
		t.Key = rsm + "storage.root"
		t.Folder = p.required(t.Key, "the directory of the objects")
	case "io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage":
		p.reject(key, s3Class+" with "+rsm+"storage.s3.endpoint.url=https://storage.googleapis.com and an HMAC key, "+
			"because gregor reaches Google Cloud Storage through its S3 interface")
	default:
		p.reject(key, s3Class+", "+azureClass+" or "+folderClass+", because gregor implements no other backend")
	}
	t.Prefix = p.text(rsm + "key.prefix")
	if !isKeyPrefix(t.Prefix) || t.Folder != "" && (strings.HasPrefix(t.Prefix, "/") || strings.Contains(t.Prefix, "//")) {
		p.reject(rsm+"key.prefix", wantPrefix)
	} else if t.Azure != nil && !isBlobPrefix(t.Prefix) {
		p.reject(rsm+"key.prefix", wantAzurePrefix)
	}
}

// aiven reads the other keys of Aiven's plugin.
func (p *tierReader) aiven(t *Tier, rsm string) {
	if format := p.text(rsm + "segment.format"); format != "" && !strings.EqualFold(format, "kafka") {
		p.reject(rsm+"segment.format", "kafka, because gregor implements no other format")
	}
	t.ChunkSize = int(p.number(rsm+"chunk.size", defaultChunkSize, 1, math.MaxInt32/2))
	t.Compression = p.boolean(rsm+"compression.enabled", false)
	if t.CompressionHeuristic = p.boolean(rsm+"compression.heuristic.enabled", false); t.CompressionHeuristic && !t.Compression {
		p.reject(rsm+"compression.heuristic.enabled", "false unless "+rsm+"compression.enabled is true")
	}
	p.encryption(t, rsm+"encryption.")
	t.CustomMetadata = SplitList(p.text(rsm + "custom.metadata.fields.include"))
	if slices.ContainsFunc(t.CustomMetadata, func(f string) bool { return f != "REMOTE_SIZE" && f != "OBJECT_PREFIX" && f != "OBJECT_KEY" }) {
		p.reject(rsm+"custom.metadata.fields.include", "a list of items from REMOTE_SIZE, OBJECT_PREFIX, OBJECT_KEY")
	}
	t.UploadRate = p.number(rsm+"upload.rate.limit.bytes.per.second", 0, 1, math.MaxInt64)
	if !strings.Contains(p.text(rsm+"fetch.chunk.cache.class"), "Disk") { // the size of a disk cache is too large for memory
		t.CacheSize = max(p.number(rsm+"fetch.chunk.cache.size", 0, -1, math.MaxInt64), 0)
	}
	t.PrefetchSize = p.number(rsm+"fetch.chunk.cache.prefetch.max.size", 0, 0, math.MaxInt32)
	if t.S3 != nil {
		p.s3(t.S3, rsm+"storage.")
		p.credentials(t.S3, rsm+"storage.aws.")
	}
	if t.Azure != nil {
		p.azure(t.Azure, rsm+"storage.azure.")
	}
	p.unneeded(rsm, "fetch.chunk.cache.", "fetch.indexes.cache.", "fetch.manifest.cache.", "metrics.", "storage.overwrite.enabled")
	if p.boolean(rsm+"key.prefix.mask", false) {
		p.report.Add(SeverityWarning, rsm+"key.prefix.mask has no effect: gregor's messages show whole object keys")
	}
}

// encryption reads the key pairs even if encryption is off, because older segments may need them.
func (p *tierReader) encryption(t *Tier, base string) {
	ids := SplitList(p.text(base + "key.pairs"))
	for _, id := range ids {
		pair := base + "key.pairs." + id
		t.KeyPairs = append(t.KeyPairs, KeyPair{
			ID: id, Key: pair,
			PublicKeyFile:  p.required(pair+".public.key.file", "a PEM file with an RSA public key"),
			PrivateKeyFile: p.required(pair+".private.key.file", "a PEM file with an RSA private key"),
		})
	}
	id := p.text(base + "key.pair.id")
	if p.boolean(base+"enabled", false) {
		t.EncryptionKeyID = id
		if !slices.Contains(ids, id) {
			p.reject(base+"key.pair.id", "one of the IDs in "+base+"key.pairs")
		}
	}
}

func (p *tierReader) s3(s *S3, base string) {
	region, endpoint, pathStyle := base+"s3.region", base+"s3.endpoint.url", base+"s3.path.style.access.enabled"
	if s.Region != "" {
		p.conflict(region)
	} else if s.Region, s.Keys.Region = p.text(region), region; s.Region != "" && !isRegion(s.Region) {
		p.reject(region, wantRegion)
	}
	if s.Endpoint != "" {
		p.conflict(endpoint)
	} else {
		s.Keys.Endpoint = endpoint
		if p.text(endpoint) != "" {
			var ok bool
			if s.Endpoint, ok = ParseEndpointURL(p.text(endpoint)); !ok {
				p.fail(endpoint, fmt.Errorf("%s: want %s", endpoint, wantEndpoint)) // the value may hold credentials
			}
		}
	}
	if s.PathStyle != nil {
		p.conflict(pathStyle)
	} else if p.text(pathStyle) != "" {
		s.PathStyle = new(p.boolean(pathStyle, false))
	}
	s.Keys.StorageClass = base + "s3.storage.class"
	s.StorageClass = p.text(s.Keys.StorageClass)
	switch {
	case s.StorageClass == "GLACIER", s.StorageClass == "DEEP_ARCHIVE", !isWord(s.StorageClass, "_"):
		p.reject(s.Keys.StorageClass, "a storage class whose objects can be read at once, such as STANDARD, STANDARD_IA or GLACIER_IR")
	}
	s.PartSize = p.number(base+"s3.multipart.upload.part.size", defaultPartSize, 5<<20, math.MaxInt32)
	const longest = int64(Never / time.Millisecond)
	s.CallTimeout = time.Duration(min(p.number(base+"s3.api.call.timeout", 0, 1, math.MaxInt64), longest)) * time.Millisecond
	s.AttemptTimeout = time.Duration(min(p.number(base+"s3.api.call.attempt.timeout", 0, 1, math.MaxInt64), longest)) * time.Millisecond
	s.SkipCertificateCheck = !p.boolean(base+"aws.certificate.check.enabled", true)
	s.Checksums = p.boolean(base+"aws.checksum.check.enabled", false)
	if p.text(base+"proxy.host") != "" {
		p.fail(base+"proxy.host", fmt.Errorf("%sproxy.host is not supported: set the variable HTTPS_PROXY to socks5://HOST:PORT instead", base))
	}
}

// credentials reads the keys that give credentials, of which only one kind may be set. Its messages show no secret.
func (p *tierReader) credentials(s *S3, base string) {
	id, secret, token := base+"access.key.id", base+"secret.access.key", base+"session.token"
	file, provider := base+"credentials.file", base+"credentials.provider.class"
	s.AccessKeyID, s.SecretAccessKey, s.SessionToken = security.Hide(p.text(id)), security.Hide(p.text(secret)), security.Hide(p.text(token))
	if (p.text(id) == "") != (p.text(secret) == "") || p.text(id) == "" && p.text(token) != "" {
		p.fail(id, fmt.Errorf("want both %s and %s, or neither of them and no session token", id, secret))
	}
	s.CredentialsFile = p.text(file)
	if class := p.text(provider); class != "" {
		var ok bool
		if s.Credentials, ok = credentialClasses()[strings.TrimPrefix(class, "software.amazon.awssdk.auth.credentials.")]; !ok {
			p.reject(provider, "a provider of the AWS SDK such as software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider"+noJava)
		}
	}
	set := slices.DeleteFunc([]string{s.Keys.Credentials, id, file, provider}, func(key string) bool { return key == "" || p.text(key) == "" })
	if len(set) > 1 {
		p.fail(set[1], fmt.Errorf("%s and %s both give credentials: remove one of them", set[0], set[1]))
	}
	s.Keys.Credentials = cmp.Or(append(set, id)...)
	s.Keys.CredentialsProvider = provider
}

func defaultTierMetadata() TierMetadata { return TierMetadata{Partitions: 50, RetentionMs: -1} }

// metadata reads the keys of Kafka's TopicBasedRemoteLogMetadataManager.
func (p *tierReader) metadata(base string) TierMetadata {
	m := defaultTierMetadata()
	m.Partitions = int(p.number(base+"topic.num.partitions", int64(m.Partitions), 1, math.MaxInt32))
	m.RetentionMs = p.number(base+"topic.retention.ms", m.RetentionMs, -1, math.MaxInt64)
	m.replicationFactor = int(p.number(base+"topic.replication.factor", 0, 1, math.MaxInt16))
	m.minISR = int(p.number(base+"topic.min.isr", 0, 1, math.MaxInt16))
	if m.replicationFactor > 0 && m.minISR > m.replicationFactor {
		p.reject(base+"topic.min.isr", "at most "+base+"topic.replication.factor")
	}
	p.unneeded(base, "common.client.", "producer.", "consumer.", "admin.", "consume.wait.ms", "initialization.retry.")
	return m
}

package config

import (
	"cmp"
	"maps"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// TierKey names the store of tiered storage as a URL. It is gregor's short form of the plugin keys.
const TierKey = "gregor.tier"

// A Tier is the static configuration of tiered storage: the store, the format of its objects, and the metadata topic.
// Kafka's own remote.* keys, some of which are dynamic, are read from the Broker. A Tier must not be modified.
type Tier struct {
	// URL names the store in messages, as s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or file:///PATH. It holds no secret.
	URL string
	// Key is the configuration key that names the bucket, the container or the folder.
	Key string
	// Optional is set if a release that ignored these keys may have started the node. A store that rejects the settings
	// then prevents the startup only if there are tiered topics.
	Optional bool

	// Exactly one of Folder, S3 and Azure is set.
	Folder string
	S3     *S3
	Azure  *Azure

	// LocalLayout selects the layout of Kafka's LocalTieredStorage instead of that of Aiven's plugin. Folder then
	// contains the directory kafka-tiered-storage.
	LocalLayout bool
	// Prefix starts the key of every object. The store does not add it, and no slash is added after it.
	Prefix string

	ChunkSize            int
	Compression          bool
	CompressionHeuristic bool // do not compress a segment whose first batch is compressed

	// EncryptionKeyID names the pair in KeyPairs that encrypts new segments. It is "" without encryption.
	EncryptionKeyID string
	KeyPairs        []KeyPair

	// CustomMetadata lists what a segment's record stores: REMOTE_SIZE, OBJECT_PREFIX or OBJECT_KEY.
	CustomMetadata []string

	// The following values are 0 if they are not set. The sizes are in bytes.
	UploadRate   int64 // per second
	CacheSize    int64
	PrefetchSize int64

	Metadata TierMetadata
}

// A KeyPair names the PEM files of an RSA key pair.
type KeyPair struct {
	ID, PublicKeyFile, PrivateKeyFile string

	Key string // the common prefix of the configuration keys of the two files, for messages
}

// TierMetadata configures the topic __remote_log_metadata.
type TierMetadata struct {
	Partitions  int
	RetentionMs int64

	replicationFactor, minISR int // 0 if not set
}

// ReplicationFactor returns the configured replication factor, or else the default for that many brokers.
func (m TierMetadata) ReplicationFactor(brokers int) int {
	return cmp.Or(m.replicationFactor, DefaultFactor(brokers))
}

// MinISR returns the configured min.insync.replicas, or else the default for the replication factor.
func (m TierMetadata) MinISR(brokers int) int {
	return cmp.Or(m.minISR, DefaultMinISR(m.ReplicationFactor(brokers)))
}

// S3 configures the client of an S3 bucket.
type S3 struct {
	Bucket       string
	Region       string // "" to take it from the environment or the store
	Endpoint     string // http://HOST:PORT or https://HOST:PORT; "" to take it from the environment, or else for AWS
	PathStyle    *bool  // nil to choose by the endpoint
	StorageClass string
	PartSize     int64

	// Encryption is the server-side encryption that each upload asks for: AES256, aws:kms or aws:kms:dsse. "" leaves it to the
	// bucket. KMSKeyID is "" for the key that AWS manages.
	Encryption, KMSKeyID string

	// CallTimeout limits an operation with its retries, and AttemptTimeout one request. 0 means no limit.
	CallTimeout, AttemptTimeout time.Duration

	AccessKeyID, SecretAccessKey, SessionToken security.Secret
	// CredentialsFile is a properties file with the plugin's keys for the three values above.
	CredentialsFile string
	// Credentials is the source of the credentials if none of the four values above is set.
	Credentials CredentialSource

	SkipCertificateCheck bool
	CAFile               string // PEM certificates that replace the system's
	Checksums            bool   // sign the SHA-256 of each upload, in addition to sending its MD5

	// Keys holds the configuration keys of some settings, for messages.
	Keys struct{ Region, Endpoint, StorageClass, Credentials, CredentialsProvider string }
}

// A CredentialSource says where the S3 client finds its credentials.
type CredentialSource string

const (
	// CredentialsDefault tries the environment, web identity and the profile. It contacts no metadata address.
	CredentialsDefault CredentialSource = "default"
	// CredentialsChain is the AWS SDK's chain: CredentialsDefault, then the container, then the instance.
	CredentialsChain       CredentialSource = "chain"
	CredentialsEnvironment CredentialSource = "environment"
	CredentialsWebIdentity CredentialSource = "web-identity"
	CredentialsProfile     CredentialSource = "profile"
	CredentialsContainer   CredentialSource = "container"
	CredentialsInstance    CredentialSource = "instance"
	CredentialsAnonymous   CredentialSource = "anonymous"
)

// Tier returns the configuration of tiered storage. It is nil if tiered storage is off, or if its settings are unusable.
func (b *Broker) Tier() *Tier { return b.tier }

// TierError returns the first problem of the settings if it has turned tiered storage off, and otherwise nil.
func (b *Broker) TierError() error { return b.tierErr }

// WithoutTier returns a copy of b in which tiered storage is off because of a problem.
func (b *Broker) WithoutTier(problem error) *Broker {
	next := *b
	next.static, next.tier, next.tierErr = maps.Clone(b.static), nil, problem
	next.static[tierEnableKey] = "false"
	return &next
}

// IsFolder reports whether the store is a folder, and not a service.
func (t *Tier) IsFolder() bool { return t.S3 == nil && t.Azure == nil }

// serviceURL returns the URL, without parameters, of a store that is not a folder.
func (t *Tier) serviceURL() string {
	if t.Azure != nil {
		return "azure://" + t.Azure.Account + "/" + t.Azure.Container + "/" + t.Prefix
	}
	return "s3://" + t.S3.Bucket + "/" + t.Prefix
}

// Location identifies the keys of a tier, regardless of its endpoint and the working directory.
func (t *Tier) Location() string {
	if !t.IsFolder() {
		return t.serviceURL()
	}
	folder, err := filepath.Abs(t.Folder)
	if err != nil {
		folder = t.Folder
	}
	return "file://" + strings.TrimSuffix(filepath.ToSlash(folder), "/") + "/" + t.Prefix
}

// MovedTo returns a tier at another URL that has t's compression, encryption and other settings. An S3 URL without
// parameters also keeps t's endpoint and credentials, and so does an Azure URL of the same account.
func (t *Tier) MovedTo(url string) (*Tier, error) {
	place, err := ParseTierURL(url)
	if err != nil {
		return nil, err
	}
	moved := *t
	moved.URL, moved.Key, moved.Folder, moved.S3, moved.Prefix, moved.LocalLayout = place.URL, place.Key, place.Folder, place.S3, place.Prefix, false
	moved.Azure = place.Azure
	if t.LocalLayout {
		moved.ChunkSize = place.ChunkSize
	}
	if t.S3 != nil && place.S3 != nil && !strings.Contains(url, "?") {
		moved.S3 = new(*t.S3)
		moved.S3.Bucket = place.S3.Bucket
	}
	if t.Azure != nil && place.Azure != nil && t.Azure.Account == place.Azure.Account && !strings.Contains(url, "?") {
		moved.Azure = new(*t.Azure)
		moved.Azure.Container = place.Azure.Container
	}
	return &moved, nil
}

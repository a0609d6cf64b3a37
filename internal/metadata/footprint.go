package metadata

// A Class is a part of the metadata that requests can add to without creating partitions.
type Class int

// The classes.
const (
	AllowACLs Class = iota
	DenyACLs
	Users
	Tokens
	Quotas
	TopicConfigs
	ClientConfigs // of groups and client metrics
	BrokerConfigs // including the tables of gregor's own state
	classes
)

// A Footprint estimates the bytes that each class takes on a node: in the image, and in the components that index it,
// such as the authorizer.
type Footprint [classes]int64

// Total returns the bytes of all classes.
func (f Footprint) Total() (bytes int64) {
	for _, n := range f {
		bytes += n
	}
	return bytes
}

// Footprint returns the memory of the image's ACLs, users, tokens, quotas and configs.
func (i *Image) Footprint() Footprint { return i.footprint }

// The memory of an entry without its strings. TestMetadataFootprint in package broker compares them with the heap.
const (
	aclBytes      = 400
	userBytes     = 320
	tokenBytes    = 320
	quotaBytes    = 640
	limitBytes    = 160 // of one quota
	resourceBytes = 400 // that has configs
	configBytes   = 32

	// valueBytesMin keeps a new password or a longer number from counting as growth, which a full cluster would reject.
	valueBytesMin = 32
	saltBytesMin  = 64
)

// allowPermission is the value of AccessControlEntryRecord.PermissionType for Allow.
const allowPermission = 3

// textBytes returns the memory of strings. The allocator rounds a long one up by an eighth at most.
func textBytes(texts ...string) (bytes int64) {
	for _, text := range texts {
		bytes += int64(len(text) + len(text)/8)
	}
	return bytes
}

// Each of these methods adds an entry, which may be nil, with a sign of 1, or subtracts it with -1.

func (f *Footprint) countACL(r *AccessControlEntryRecord, sign int64) {
	if r == nil {
		return
	}
	class := DenyACLs
	if r.PermissionType == allowPermission {
		class = AllowACLs
	}
	f[class] += sign * (aclBytes + textBytes(r.ResourceName, r.Principal, r.Host))
}

func (f *Footprint) countUser(r *UserScramCredentialRecord, sign int64) {
	if r != nil {
		f[Users] += sign * (userBytes + textBytes(r.Name) + int64(max(len(r.Salt), saltBytesMin)))
	}
}

func (f *Footprint) countToken(r *DelegationTokenRecord, sign int64) {
	if r != nil {
		f[Tokens] += sign * (tokenBytes + textBytes(r.Owner, r.Requester) + textBytes(r.Renewers...) + 16*int64(len(r.Renewers)))
	}
}

func (f *Footprint) countQuota(key QuotaKey, q *ClientQuota, sign int64) {
	if q != nil { // the names are in the key, and again in the entity
		f[Quotas] += sign * (quotaBytes + 2*textBytes(string(key)) + limitBytes*int64(len(q.Limits)))
	}
}

func (f *Footprint) countConfigs(r ConfigResource, configs map[string]string, sign int64) {
	if len(configs) == 0 {
		return
	}
	bytes := resourceBytes + textBytes(r.Name)
	for key, value := range configs {
		bytes += configBytes + textBytes(key) + max(textBytes(value), valueBytesMin)
	}
	switch r.Type {
	case ResourceTopic:
		f[TopicConfigs] += sign * bytes
	case ResourceBroker:
		f[BrokerConfigs] += sign * bytes
	default:
		f[ClientConfigs] += sign * bytes
	}
}

// count adds the entries of img that a delta lists.
func (f *Footprint) count(img *Image, d *Delta, sign int64) {
	for _, id := range d.ACLs {
		f.countACL(img.ACL(id), sign)
	}
	for _, key := range d.Scram {
		f.countUser(img.Scram(key), sign)
	}
	for _, id := range d.DelegationTokens {
		f.countToken(img.DelegationToken(id), sign)
	}
	for _, key := range d.ClientQuotas {
		f.countQuota(key, img.ClientQuota(key), sign)
	}
	for _, r := range d.Configs {
		f.countConfigs(r, img.Configs(r), sign)
	}
}

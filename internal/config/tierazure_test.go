package config

import (
	"fmt"
	"strings"
	"testing"
)

const azureKeys = aivenKeys + "rsm.config.storage.backend.class=" + azureClass + "\nrsm.config.storage.azure.container.name=logs\n"

func TestAzureSettings(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		b, r := loadTierKeys(t, strings.ReplaceAll(text, "+", "\nrsm.config.storage.azure."), false)
		if r.Err() != nil || len(r.Summary(SeverityWarning)) > 0 {
			t.Fatalf("%s: got %v and %q", text, r.Err(), r.Summary(SeverityWarning))
		}
		a := b.Tier().Azure
		if got := fmt.Sprint(b.Tier().URL, " ", a.Endpoint, " ", a.AccountKey.Reveal()+a.SASToken.Reveal()); got != want || b.Tier().IsFolder() {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
		if all := fmt.Sprintf("%+v %#v %v", a, a, r.Origins()); strings.Contains(all, "hunter") {
			t.Errorf("a secret is shown: %s", all)
		}
	}
	f(TierKey+"=azure://acme/logs", "azure://acme/logs/  ")
	f(TierKey+"=azure://acme/logs/a/b?endpoint=http://127.0.0.1:10000/acme/+account.key=hunter22", "azure://acme/logs/a/b/ http://127.0.0.1:10000/acme hunter22")
	f(azureKeys+"rsm.config.key.prefix=p/+account.name=acme+sas.token=?sv=1&sig=hunter2", "azure://acme/logs/p/  sig=hunter2&sv=1")
	f(azureKeys+"+endpoint.url=https://acme.blob.example+sas.token=sig=hunter2", "azure://acme/logs/ https://acme.blob.example sig=hunter2")
	f(azureKeys+"+connection.string=DefaultEndpointsProtocol=https;AccountName=acme;AccountKey=hunter2=;EndpointSuffix=example",
		"azure://acme/logs/ https://acme.blob.example hunter2=")
	f(azureKeys+"+connection.string=BlobEndpoint=http://127.0.0.1:10000/acme;SharedAccessSignature=sig=hunter2;",
		"azure://acme/logs/ http://127.0.0.1:10000/acme sig=hunter2")
}

// A secret of one account is never sent to another.
func TestMovedAzureTier(t *testing.T) {
	tier := wantTier(t, TierKey+"=azure://acme/logs/prod\nrsm.config.storage.azure.account.key=hunter22")
	for url, want := range map[string]string{"azure://acme/drill/": "hunter22", "azure://other/logs/prod/": "", "s3://logs/prod/": "", "file:///tier": ""} {
		moved, err := tier.MovedTo(url)
		if err != nil || moved.Location() == tier.Location() || (moved.Azure != nil) != strings.HasPrefix(url, "azure:") {
			t.Fatalf("%s: got %+v and %v", url, moved, err)
		}
		if moved.Azure != nil && (moved.Azure.AccountKey.Reveal() != want || moved.Location() != url) {
			t.Errorf("%s: got %s with the key %q, want %q", url, moved.Location(), moved.Azure.AccountKey.Reveal(), want)
		}
	}
}

func TestAzureSecretsUnderAnyKey(t *testing.T) {
	for value, want := range map[string]bool{
		"AccountName=acme;AccountKey=x": true, "BlobEndpoint=https://a;SharedAccessSignature=sv=1": true, "sig=x&sv=1": true,
		"azure://acme/logs?sv=1&sig=x": true, "azure://acme/logs?credentials=managed-identity": false,
		"s3://logs?sse=aws:kms&sse-kms-key-id=arn:aws:kms:eu-west-1:111122223333:key/1": false,
	} {
		if got := IsSecret("url", value); got != want {
			t.Errorf("%s: got %v, want %v", value, got, want)
		}
	}
}

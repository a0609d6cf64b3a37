package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/gregor-kafka/gregor/internal/config"
)

// fromProfile obtains the credentials of the selected profile of the AWS tools. If its role or its process fails, no other
// source is tried, because that would use the store under another identity.
func (p *provider) fromProfile() (obtained, error) {
	selected, _ := getenv("AWS_PROFILE")
	all, name := readProfiles(), cmp.Or(selected, "default")
	value, err := p.resolve(all, name, nil)
	required := selected != "" || p.config.Credentials == config.CredentialsProfile ||
		all[name]["role_arn"] != "" || all[name]["credential_process"] != ""
	switch {
	case err == nil:
		return obtained{value, "the AWS profile " + name}, nil
	case !required:
		return obtained{}, nil
	}
	cause, _ := errors.AsType[*credentialsError](err)
	return obtained{}, &credentialsError{fmt.Sprintf("read the AWS profile %s: %v", name, err), cause != nil && cause.transient}
}

// resolve obtains the credentials of a profile. via lists the profiles whose source_profile has led to it. The keys of such a
// source take precedence over its role, so a profile can be its own source.
func (p *provider) resolve(all profiles, name string, via []string) (credentials.Value, error) {
	settings := all[name]
	hasKeys := settings["aws_access_key_id"] != ""
	switch {
	case hasKeys && len(via) > 0:
	case slices.Contains(via, name):
		return credentials.Value{}, errors.New("the profiles form a cycle; end it at a profile with credentials")
	case settings["role_arn"] != "":
		return p.assumeRole(all, name, via)
	case settings["credential_process"] != "" && !hasKeys && settings["sso_role_name"] == "":
		ctx, cancel := context.WithTimeout(context.Background(), credentialsTimeout)
		defer cancel()
		return runCredentialProcess(ctx, settings["credential_process"])
	}
	keysOrSSO := credentials.FileAWSCredentials{Profile: name}
	value, err := keysOrSSO.RetrieveWithCredContext(&credentials.CredContext{Client: p.client})
	if _, isPath := errors.AsType[*fs.PathError](err); err != nil && !isPath {
		reason, _, _ := strings.Cut(err.Error(), ": ") // a syntax error goes on to quote the line
		err = errors.New(reason)
	}
	return value, err
}

// assumeRole requests the credentials of a profile's role_arn from STS.
func (p *provider) assumeRole(all profiles, name string, via []string) (credentials.Value, error) {
	settings := all[name]
	seconds, err := strconv.Atoi(cmp.Or(settings["duration_seconds"], "3600"))
	if err != nil {
		return credentials.Value{}, errors.New("duration_seconds: want a number")
	}
	if settings["mfa_serial"] != "" {
		return credentials.Value{}, errors.New("mfa_serial needs an interactive prompt; use a role without it, or credential_process")
	}
	role, region := settings["role_arn"], cmp.Or(p.config.Region, settings["region"])
	var sts credentials.Provider
	if file := settings["web_identity_token_file"]; file != "" {
		readToken := func() (*credentials.WebIdentityToken, error) {
			token, err := p.readFile(file)
			return &credentials.WebIdentityToken{Token: strings.TrimSpace(string(token)), Expiry: seconds}, err
		}
		sts = &credentials.STSWebIdentity{STSEndpoint: stsEndpoint(region), RoleARN: role, GetWebIDTokenExpiry: readToken}
	} else {
		caller, err := p.roleCaller(all, name, via)
		if err != nil {
			return credentials.Value{}, err
		}
		sts = &credentials.STSAssumeRole{STSEndpoint: stsEndpoint(region), Options: credentials.STSAssumeRoleOptions{
			AccessKey: caller.AccessKeyID, SecretKey: caller.SecretAccessKey, SessionToken: caller.SessionToken,
			Location: cmp.Or(region, defaultRegion), DurationSeconds: seconds,
			RoleARN: role, RoleSessionName: cmp.Or(settings["role_session_name"], "gregor"), ExternalID: settings["external_id"],
		}}
	}
	value, err := sts.RetrieveWithCredContext(&credentials.CredContext{Client: p.client})
	if rejected, ok := errors.AsType[credentials.ErrorResponse](err); ok && rejected.STSError.Code == "SignatureDoesNotMatch" {
		rejected.STSError.Message = "STS rejects the signature; check the source's secret key and the clock" // the original can quote the token
		err = rejected
	}
	return value, serviceError("assume the role "+role, value, err)
}

// roleCaller obtains the credentials with which a profile's role is requested.
func (p *provider) roleCaller(all profiles, name string, via []string) (value credentials.Value, err error) {
	var setting string
	switch settings := all[name]; {
	case settings["source_profile"] != "":
		setting = "source_profile=" + settings["source_profile"]
		value, err = p.resolve(all, settings["source_profile"], append(via, name))
	case settings["credential_source"] != "":
		setting = "credential_source=" + settings["credential_source"]
		value, err = p.fromCredentialSource(settings["credential_source"])
	default:
		return value, errors.New("role_arn needs source_profile, credential_source or web_identity_token_file")
	}
	if err == nil && value.AccessKeyID == "" {
		err = errors.New("no credentials")
	}
	if err != nil {
		return value, fmt.Errorf("%s: %w", setting, err)
	}
	return value, nil
}

// fromCredentialSource applies a profile's credential_source. Only gregor's own configuration can permit a metadata address.
func (p *provider) fromCredentialSource(name string) (credentials.Value, error) {
	source, known := map[string]config.CredentialSource{
		"Environment": config.CredentialsEnvironment, "EcsContainer": config.CredentialsContainer, "Ec2InstanceMetadata": config.CredentialsInstance,
	}[name]
	switch {
	case !known:
		return credentials.Value{}, errors.New("want Environment, EcsContainer or Ec2InstanceMetadata")
	case source != config.CredentialsEnvironment && p.config.Credentials != config.CredentialsChain:
		return credentials.Value{}, errors.New(p.chainRemedy())
	}
	found, err := p.from(source)
	return found.Value, err
}

package cloudlogin

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
)

const (
	roleARN            = "AWS_ROLE_ARN"
	roleSessionName    = "AWS_ROLE_SESSION_NAME"
	webIdentityFile    = "AWS_WEB_IDENTITY_TOKEN_FILE"
	stsEndpoint        = "AWS_ENDPOINT_URL_STS"
	containerEndpoint  = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
	containerToken     = "AWS_CONTAINER_AUTHORIZATION_TOKEN"
	containerTokenFile = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"
	instanceEndpoint   = "AWS_EC2_METADATA_SERVICE_ENDPOINT"
	profile            = "AWS_PROFILE"
	profileFile        = "AWS_SHARED_CREDENTIALS_FILE"
)

// AWSVariables are the variables that [Pod.AWS] reads.
var AWSVariables = []string{
	roleARN, roleSessionName, webIdentityFile, stsEndpoint, containerEndpoint, containerToken, containerTokenFile,
	instanceEndpoint, profile, profileFile,
}

// sealPolicy limits a session to the calls of the seal, whatever else its role allows.
const sealPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
	`"Action":["kms:Encrypt","kms:Decrypt","kms:DescribeKey"],"Resource":"*"}]}`

// ErrUnsupported means that a copy needs credentials of its own.
var ErrUnsupported = errors.New("this Vault gets its AWS credentials from a profile, or assumes a role without a web identity token")

// AWS returns the login for the settings of an awskms seal without static keys. As in Vault, a web identity (IRSA)
// takes precedence over EKS Pod Identity, and that over the node's instance profile.
func (p Pod) AWS(seal map[string]string) (Login, error) {
	role := cmp.Or(seal["role_arn"], p.Variables[roleARN])
	tokenFile := cmp.Or(seal["web_identity_token_file"], p.Variables[webIdentityFile])
	session := cmp.Or(seal["role_session_name"], p.Variables[roleSessionName], "vaultproof-rehearse")
	hasProfile := cmp.Or(seal["shared_creds_filename"], seal["shared_creds_profile"], p.Variables[profile], p.Variables[profileFile]) != ""
	switch {
	case hasProfile, role != "" && tokenFile == "":
		return nil, ErrUnsupported
	case role != "":
		assume := func(ctx context.Context, sts *url.URL) (Credential, error) {
			return p.assumeRole(ctx, sts, role, session, tokenFile)
		}
		return p.awsLogin(stsEndpoint, "https://sts."+seal["region"]+".amazonaws.com", assume)
	}
	slog.Warn("without IRSA, the copies get all permissions of Vault's AWS role: to limit them, pass keys with --seal-secret")
	if p.Variables[containerEndpoint] != "" {
		return p.awsLogin(containerEndpoint, "", p.podIdentity)
	}
	return p.awsLogin(instanceEndpoint, "http://169.254.169.254", p.instanceProfile)
}

// awsLogin binds a request to the URL in a variable. usual is only shown to the user.
func (p Pod) awsLogin(variable, usual string, request func(context.Context, *url.URL) (Credential, error)) (Login, error) {
	if p.Variables[variable] == "" {
		return nil, &UnnamedError{variable, usual}
	}
	address, err := url.Parse(p.Variables[variable])
	if err != nil || !validHost(address) || address.Scheme != "http" && address.Scheme != "https" {
		return nil, errors.New("invalid " + variable + ": must be an HTTP or HTTPS URL")
	}
	return func(ctx context.Context) (Credential, error) {
		c, err := request(ctx, address)
		if err != nil {
			return Credential{}, err
		}
		if c.AccessKeyID == "" || c.SecretAccessKey == "" || c.Token == "" || c.Expiration.IsZero() {
			return Credential{}, fmt.Errorf("the response of %s has no temporary credentials: check %s", address.Host, variable)
		}
		return c, nil
	}, nil
}

func (p Pod) assumeRole(ctx context.Context, sts *url.URL, role, session, tokenFile string) (Credential, error) {
	token, err := p.ReadFile(tokenFile)
	if err != nil {
		return Credential{}, fmt.Errorf("reading the web identity token: %w", err)
	}
	form := url.Values{
		"Action": {"AssumeRoleWithWebIdentity"}, "Version": {"2011-06-15"}, "Policy": {sealPolicy},
		"RoleArn": {role}, "RoleSessionName": {session}, "WebIdentityToken": {strings.TrimSpace(token)},
	}
	body, err := p.send(ctx, http.MethodPost, sts, http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, form.Encode())
	var response struct {
		Credential Credential `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
		Code       string     `xml:"Error>Code"`
	}
	_ = xml.Unmarshal(body, &response) // the error could quote the body, and awsLogin rejects an incomplete result
	if err != nil && response.Code != "" {
		return Credential{}, fmt.Errorf("assuming role %s: %w (%.40q)", role, err, response.Code)
	}
	return response.Credential, err
}

func (p Pod) podIdentity(ctx context.Context, agent *url.URL) (_ Credential, err error) {
	token := p.Variables[containerToken]
	if file := p.Variables[containerTokenFile]; file != "" {
		token, err = p.ReadFile(file)
	}
	if err != nil {
		return Credential{}, fmt.Errorf("reading the Pod Identity token: %w", err)
	}
	return p.getCredential(ctx, agent, http.Header{"Authorization": {strings.TrimSpace(token)}})
}

// instanceProfile uses IMDSv2.
func (p Pod) instanceProfile(ctx context.Context, service *url.URL) (Credential, error) {
	lifetime := http.Header{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": {"120"}}
	session, err := p.send(ctx, http.MethodPut, service.JoinPath("latest/api/token"), lifetime, "")
	if err != nil {
		return Credential{}, fmt.Errorf("starting an IMDSv2 session, which requires a hop limit of 2 in a pod: %w", err)
	}
	header := http.Header{"X-Aws-Ec2-Metadata-Token": {string(session)}}
	roles := service.JoinPath("latest/meta-data/iam/security-credentials/")
	role, err := p.send(ctx, http.MethodGet, roles, header, "")
	if err != nil {
		return Credential{}, fmt.Errorf("reading the role of the node: %w", err)
	}
	return p.getCredential(ctx, roles.JoinPath(strings.TrimSpace(string(role))), header)
}

func (p Pod) getCredential(ctx context.Context, address *url.URL, header http.Header) (Credential, error) {
	body, err := p.send(ctx, http.MethodGet, address, header, "")
	var c Credential
	_ = json.Unmarshal(body, &c) // the error could quote the body, and awsLogin rejects an incomplete result
	return c, err
}

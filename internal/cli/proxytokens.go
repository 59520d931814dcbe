package cli

import (
	"crypto/x509"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/proxy"
)

// proxyTokens has the flags that say which tokens of users are valid.
type proxyTokens struct {
	JWTIssuer        string   `name:"jwt-issuer" placeholder:"URL" help:"The iss of the tokens. Without --jwt-keys and --jwt-secret-file, the keys are those of this OpenID provider."`
	JWTAudience      string   `name:"jwt-audience" placeholder:"NAME" help:"Audience that the tokens must name."`
	JWTAudiences     []string `name:"jwt-audiences" placeholder:"NAME" help:"Several audiences, of which a token must name one."`
	JWTAudienceClaim string   `name:"jwt-audience-claim" placeholder:"CLAIM" help:"Claim that has the audience of a token without aud, such as client_id."`
	JWTKeys          string   `name:"jwt-keys" placeholder:"FILE|URL" help:"JSON Web Key Set that verifies the tokens."`
	JWTSecretFile    string   `name:"jwt-secret-file" placeholder:"FILE" help:"Shared secret that verifies the tokens, in place of public keys."`
	ExtraCA          string   `name:"extra-ca" placeholder:"FILE" help:"CA certificates trusted in addition to the system's, for an https:// service and the server of the keys."`
	RequireToken     []string `sep:"none" placeholder:"ROUTE" help:"Respond with 401 to requests of this route without a valid token, such as /v1/** or 'POST /orders'. A whole segment {name} or :name matches any segment. Repeatable."`
	TokenHeader      string   `placeholder:"NAME" help:"Header that may have the token in place of Authorization, such as X-Api-Key for Anthropic's clients."`
}

// apply writes the flags to cfg.
func (t *proxyTokens) apply(cfg *proxy.Config) (err error) {
	cfg.RequireToken, cfg.TokenHeader = t.RequireToken, t.TokenHeader
	cfg.JWT = client.JWTOptions{Issuer: t.JWTIssuer, Audience: t.JWTAudience, Keys: t.JWTKeys, SecretFile: t.JWTSecretFile}
	cfg.JWT.Audiences, cfg.JWT.AudienceClaim = strings.Join(t.JWTAudiences, ","), t.JWTAudienceClaim
	if t.ExtraCA == "" {
		return nil
	}
	if cfg.JWT.RootCAs, err = x509.SystemCertPool(); err == nil {
		err = pemfile.LoadRoots(cfg.JWT.RootCAs, t.ExtraCA)
	}
	if err != nil {
		return console.Usage("--extra-ca: %v", err)
	}
	cfg.RootCAs = cfg.JWT.RootCAs
	return nil
}

// checkRepeatedFlags refuses a second value of a flag that would drop policies, trusted proxies or valid tokens.
// It warns of a second --upstream.
func checkRepeatedFlags(s *console.Streams, parsed *kong.Context) error {
	given := map[string]int{}
	for _, step := range parsed.Path {
		if step.Flag != nil && !step.Resolved {
			given[step.Flag.Name]++
		}
	}
	if given["upstream"] > 1 {
		s.Warn("only the last --upstream counts: run one proxy for each service")
	}
	if given["policies"] > 1 {
		return console.Usage("only the last --policies would count: put the files into one folder, and name that")
	}
	if given["trusted-proxies"] > 1 {
		return console.Usage("only the last --trusted-proxies would count: give all networks in one, with commas")
	}
	if given["jwt-issuer"] > 1 {
		return console.Usage("only the last --jwt-issuer would count: give one issuer")
	}
	if given["jwt-audience"] > 1 {
		return console.Usage("only the last --jwt-audience would count: give several with --jwt-audiences")
	}
	return nil
}

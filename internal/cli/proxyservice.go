package cli

import (
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/proxy"
)

// proxyService has the flags that describe the service.
type proxyService struct {
	API          string `name:"api" placeholder:"KIND" help:"What the service speaks: llm counts the tokens of OpenAI's and Anthropic's APIs, mcp limits by tool and refuses in JSON-RPC, and grpc refuses with the codes of gRPC and needs no TLS."`
	MaxBody      string `placeholder:"SIZE" help:"Largest body that --read-body or --api reads, up to 1GiB. Default: 32MiB with --api llm or mcp, otherwise 64KiB."`
	UpstreamHost bool   `help:"Send the host of --upstream to the service, in place of the client's Host."`

	ReserveOutput int  `placeholder:"TOKENS" help:"With --api llm, reserve at most this many tokens for each output of a call. All reported tokens are still billed. Default: the call's maximum."`
	LogUsage      bool `help:"With --api llm, add the attribute client, the model and the tokens of each call to the access log."`
	ToolErrors    bool `help:"With --api mcp, refuse a tool's call with an error result, and any request with an id with status 200, so that clients keep their sessions. A 401 stays."`
}

// apply checks the flags and writes them to cfg.
func (s *proxyService) apply(cfg *proxy.Config, async bool) error {
	switch {
	case async && s.API == "llm":
		return console.Usage("--api llm reserves each call at a node: leave out --async")
	case s.ReserveOutput < 0:
		return console.Usage("--reserve-output: %d is negative: give a number of tokens, such as 1024", s.ReserveOutput)
	case s.ReserveOutput > 0 && s.API != "llm":
		return console.Usage("--reserve-output is for the calls of a model: add --api llm")
	case s.LogUsage && (s.API != "llm" || cfg.AccessLog == ""):
		return console.Usage("--log-usage logs the tokens of a model: give --api llm and --access-log too")
	case s.ToolErrors && s.API != "mcp":
		return console.Usage("--tool-errors is for the tools of an MCP server: add --api mcp")
	}
	cfg.API, cfg.UpstreamHost = s.API, s.UpstreamHost
	cfg.ReserveOutput, cfg.LogUsage, cfg.ToolErrors = s.ReserveOutput, s.LogUsage, s.ToolErrors
	if s.MaxBody == "" {
		return nil
	}
	var size settings.Size
	if err := size.UnmarshalText([]byte(s.MaxBody)); err != nil || size == 0 || size > 1<<30 {
		return console.Usage("--max-body: %.40q is not a size from 1 byte to 1GiB: write one as 4MiB or 1.5MiB", s.MaxBody)
	}
	cfg.MaxBody = int(size)
	return nil
}

// checkCombinations refuses, or warns of, the flags that do not work with what cfg counts.
func (c *proxyCmd) checkCombinations(cfg *proxy.Config) error {
	reserves := cfg.API == "llm" || cfg.Counts != nil || len(cfg.CostFields) > 0
	if c.AskOwner && reserves {
		cfg.Logger.Warn("--ask-owner has no effect on reservations, which --api llm, --count-status and --cost-field make", condition.Event)
	}
	if c.DenyBody != "" && (cfg.API == "mcp" || cfg.API == "grpc") {
		return console.Usage("the clients of --api %s cannot read a page: leave out --deny-body", cfg.API)
	}
	return nil
}

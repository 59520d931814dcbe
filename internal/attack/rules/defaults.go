package rules

// Bounds that several rules have.
var (
	aboveDomain = atLeast(TimesDomain, 2, "Twice the domain's usual rate triples the load of its backend.")
	aboveUsual  = atLeast(TimesUsual, 4, "A busy hour stays below four times the usual rate.")
	anonymous   = atMost(Identified, 0.5, "The policies say how much an identified client may send.")
	samePaths   = atLeast(SamePaths, 0.85, "Useful work asks for different things.")
	external    = atMost(Internal, 0.5, "Private addresses and probes are the operator's own.")
	noCrowd     = atMost(Crowd, 0.35, "Strangers who arrive among people are a part of that crowd.")
	strangers   = atLeast(Strangers, 0.8, "People log in or load assets, and crawlers say what they are.")
	standOut    = atLeast(UsualRecognised, 0.2, "A stranger stands out only among recognised clients.")
	newClients  = atLeast(NewClients, 0.6, "Known clients that all ask more have had a release or an outage.")
	repeats     = atLeast(PerClient, 3, "Clients that follow a link ask once or twice.")
	surgeRate   = atLeast(Rate, 10, "One ordinary program may send this many requests a second.")
	onlyLogins  = atLeast(OnlyLogins, 0.7, "People go on to other requests after a login.")
	mostlyFail  = atLeast(Failed, 0.6, "People mistype far fewer of their passwords.")
	manyLogins  = atLeast(Logins, 24, "Somebody who has forgotten a password gives up sooner.")
	reads       = atMost(Writes, 0.5, "Clients that deliver data send many writes to one path.")
	oneEndpoint = atLeast(OneEndpoint, 0.9, "Independent clients use several endpoints.")
	newKeys     = atLeast(NewKeys, 0.8, "Known users who move behind a proxy are still the same users.")
)

// defaults has the more severe rules first.
var defaults = []Rule{{
	Name: "stolen-passwords", Kind: "credential_stuffing", Severity: "critical", Automatic: true, Scope: Source | Group,
	Finds: "Logins to many accounts fail, and their clients do nothing else.",
	Bounds: []Bound{
		atLeast(Accounts, 12, "One person has only a few accounts."), mostlyFail, onlyLogins,
		atLeast(MeanRate, 0.1, "Slower guesses can wait for an operator."),
	},
}, {
	Name: "flood", Kind: "flood", Severity: "critical", Automatic: true, Scope: Source | Group,
	Finds: "Anonymous clients repeat a few paths quickly, far above the domain's usual rate.",
	Bounds: []Bound{
		atLeast(Rate, 25, "Even a small backend serves fewer requests a second without harm."),
		atLeast(ClientRate, 0.7, "Apps and players poll at most every two seconds."),
		aboveDomain, aboveUsual, anonymous, samePaths, external, noCrowd,
	},
}, {
	Name: "heavy-flood", Kind: "flood", Severity: "critical", Automatic: true, Scope: Source | Group,
	Finds: "Anonymous clients send many times the domain's usual rate, to any paths.",
	Bounds: []Bound{
		atLeast(Rate, 100, "Downloads and builds do not keep up so many requests a second."),
		atLeast(ClientRate, 3, "A person in a crowd is slower."),
		atLeast(TimesDomain, 4, "Varied requests are weaker evidence than repeated ones."),
		atMost(Missing, 0.5, "A fast scanner is still a scanner."), aboveUsual, anonymous, noCrowd,
	},
}, {
	Name: "ignored-denials", Kind: "flood", Severity: "critical", Automatic: true, Scope: Source,
	Finds: "A client keeps sending far beyond its limit.",
	Bounds: []Bound{
		atLeast(Rate, 50, "Fewer denials a second cost little."),
		atLeast(Denied, 0.8, "A client that backs off never sends five times its limit."), aboveDomain, aboveUsual,
	},
}, {
	Name: "overload", Kind: "flood", Severity: "critical", Scope: Source | Group,
	Finds: "The backend begins to fail under a surge of requests.",
	Bounds: []Bound{
		atLeast(Rate, 25, "Fewer requests a second are unlikely to be the cause."),
		atLeast(Errors, 0.2, "A healthy backend fails far less often."), aboveDomain, aboveUsual, samePaths, noCrowd,
	},
}, {
	Name: "runaway-client", Kind: "flood", Severity: "critical", Scope: Source,
	Finds: "A client reads one endpoint again and again, and no limit allows that rate.",
	Bounds: []Bound{
		atLeast(Rate, 40, "Paging and polling are slower."), atLeast(ClientRate, 10, "An office has many slow users."),
		atMost(WithinLimit, 0.5, "A client may use the limit that it was given."),
		aboveDomain, aboveUsual, samePaths, oneEndpoint, reads, external,
	},
}, {
	Name: "botnet", Kind: "flood", Severity: "critical", Scope: Group,
	Finds: "Many new strangers each repeat a few paths slowly, and together swamp the domain.",
	Bounds: []Bound{
		atLeast(Rate, 100, "Fewer requests a second may be an audience that polls."),
		atLeast(TimesDomain, 8, "Slow clients are weaker evidence than fast ones."),
		repeats, newClients, strangers, standOut, samePaths, external, noCrowd,
	},
}, {
	Name: "failed-logins", Kind: "credential_stuffing", Severity: "warning", Scope: Source | Group,
	Finds:  "Logins keep failing, slowly or for few accounts.",
	Bounds: []Bound{manyLogins, mostlyFail, onlyLogins},
}, {
	Name: "repeated-logins", Kind: "credential_stuffing", Severity: "warning", Scope: Source | Group,
	Finds: "Clients keep logging in and do nothing else, and no status shows the result.",
	Bounds: []Bound{
		manyLogins, onlyLogins, atLeast(Seconds, 60, "A client needs time to go on after its login."),
		atMost(Succeeded, 0.3, "Logins that succeed are not guesses."),
		atMost(Errors, 0.3, "People try again during an outage."),
		atMost(Crowd, 0.5, "Some of a crowd leave after their login."),
		atMost(UsualLogins, 0.5, "At a login service, all clients only log in."),
	},
}, {
	Name: "surge", Kind: "flood", Severity: "warning", Scope: Source | Group,
	Finds:  "New strangers keep reading a few paths, far above the domain's usual rate.",
	Bounds: []Bound{surgeRate, reads, repeats, newClients, aboveDomain, aboveUsual, strangers, samePaths, external, noCrowd},
}, {
	Name: "write-surge", Kind: "flood", Severity: "warning", Scope: Source | Group,
	Finds: "New strangers keep writing to a few paths, although the usual clients log in or load assets.",
	Bounds: []Bound{
		surgeRate, atLeast(Writes, 0.5, "The rule surge covers reads."),
		standOut, repeats, newClients, aboveDomain, aboveUsual, strangers, samePaths, external, noCrowd,
	},
}, {
	Name: "wide-surge", Kind: "flood", Severity: "warning", Scope: Group,
	Finds: "Very many new strangers each ask for the same path once or twice.",
	Bounds: []Bound{
		atLeast(Rate, 30, "A shared link brings fewer requests a second without assets."),
		aboveDomain, newClients, strangers, oneEndpoint, samePaths, external, noCrowd,
	},
}, {
	Name: "scanner", Kind: "enumeration", Severity: "warning", Scope: Source | Group,
	Finds: "Clients ask for many pages that do not exist or are refused.",
	Bounds: []Bound{
		atLeast(Pages, 30, "Broken links account for fewer."),
		atLeast(Missing, 0.6, "A client that looks before it writes misses half of the time."),
		atLeast(Variety, 0.3, "A client with an expired session repeats its requests."),
	},
}, {
	Name: "many-keys", Kind: "key_rotation", Severity: "warning", Scope: Source,
	Finds: "One source reads one endpoint with many new keys.",
	Bounds: []Bound{
		atLeast(Keys, 20, "A team has fewer."), atLeast(UsersEach, 3, "Neighbours have a key each."),
		atLeast(Requests, 60, "Users who have just started an app all make the same request."), newKeys, oneEndpoint, reads,
	},
}, {
	Name: "keys-in-turn", Kind: "key_rotation", Severity: "warning", Scope: Source | User,
	Finds: "One client reads one endpoint, and uses up one key or address after another.",
	Bounds: []Bound{
		atLeast(Keys, 5, "A phone changes its address a few times."),
		atLeast(InTurn, 0.9, "Independent clients work side by side."),
		atLeast(Requests, 60, "Fewer requests may be in turn by chance."),
		atLeast(MeanRate, 0.3, "A slower client has no limit to evade."), newKeys, oneEndpoint, reads, external,
	},
}, {
	Name: "scraper", Kind: "scraping", Severity: "warning", Scope: Source | Group,
	Finds: "Strangers read page after page, although the usual clients log in or load assets.",
	Bounds: []Bound{
		atLeast(Pages, 80, "A person with cached assets reads fewer."),
		atLeast(PerClient, 3, "The visitors in a crowd read a page or two."),
		atLeast(Variety, 0.6, "A scraper reads each page once."),
		atLeast(Content, 0.4, "Media, downloads and endpoints for machines are meant to be read in bulk."),
		atLeast(MeanRate, 0.05, "A slower crawler does no harm."),
		standOut, strangers, external,
	},
}, {
	Name: "form-abuse", Kind: "slow_drip", Severity: "warning", Scope: Source | Group,
	Finds: "Strangers keep sending a form, such as a sign-up or a coupon.",
	Bounds: []Bound{
		atLeast(Requests, 30, "A person sends a form a few times."),
		atLeast(Forms, 0.45, "A program may fetch the form before each try."), standOut, strangers, external, noCrowd,
	},
}, {
	Name: "slow-drip", Kind: "slow_drip", Severity: "warning", Scope: Group,
	Finds: "Strangers that claim to be browsers keep asking one endpoint, and never load an asset.",
	Bounds: []Bound{
		atLeast(Requests, 120, "Fewer requests do no harm."), atLeast(PerClient, 5, "A visitor reloads less often."),
		atLeast(Seconds, 600, "A rush of visitors is over sooner."),
		atLeast(Browsers, 0.5, "Monitors and feed readers say what they are."),
		atLeast(UsualAssets, 0.1, "Missing assets are evidence only if other clients load them."),
		oneEndpoint, external, noCrowd,
	},
}, {
	Name: "busy-client", Kind: "flood", Severity: "info", Scope: Source | User,
	Finds: "A client sends far more than it usually does, without evidence of harm.",
	Bounds: []Bound{
		atLeast(ClientRate, 5, "Fewer requests a second are not worth a remark."),
		atLeast(TimesDomain, 0.25, "A smaller part of the domain's traffic makes no difference."), aboveUsual,
	},
}}

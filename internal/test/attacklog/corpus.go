package attacklog

// corpus is the kinds of ordinary traffic. The requests follow the public protocols and the usual defaults of such
// clients; their numbers are made up. Do not change a kind because the detector raises an alarm for it.
var corpus = []Traffic{
	// APIs.
	{Name: "new customer", reported: true, agent: sdk, users: 1, gap: 1.0 / 12, asks: apiMix},
	{Name: "busy hour of a customer", reported: true, agent: sdk, users: 1, earlier: 1, gap: 1.0 / 8, asks: apiMix},
	{Name: "nightly walk of orders", reported: true, agent: sdk, users: 1, gap: 1.0 / 40, asks: "GET /v1/orders/{next}"},
	{Name: "queue after an outage", reported: true, agent: sdk, clients: 5, users: 5, earlier: 2, outage: true, gap: 0.1, minutes: 2, asks: "POST /v1/events"},
	{Name: "OAuth client credentials", reported: true, agent: sdk, gap: 2, asks: "POST /oauth/token"},
	{Name: "platform for 60 customers", reported: true, agent: sdk, clients: 60, addresses: 1, users: 60, gap: 30, asks: apiMix},
	{Name: "serverless functions", reported: true, agent: sdk, clients: 40, users: 1, gap: 20, asks: apiMix},
	{Name: "CDN put in front", reported: true, edges: 12},
	{Name: "cursor pagination", agent: sdk, users: 1, gap: 0.25, asks: "GET /v1/invoices?starting_after={any}"},
	{Name: "webhook deliveries", agent: "Stripe/1.0 (+https://stripe.com/docs/webhooks)", clients: 12, gap: 1.5, asks: "POST /hooks/payments"},
	{Name: "batch of embeddings", agent: "OpenAI/Python 1.51.0", users: 1, gap: 0.05, asks: "POST /v1/embeddings"},
	{Name: "look up, then create", agent: sdk, users: 1, gap: 0.3, asks: "GET /v1/contacts/{any} 404, POST /v1/contacts 201"},
	{Name: "client at its limit", agent: sdk, users: 1, gap: 0.12, asks: apiMix + ", GET /v1/me 429"},
	{Name: "OAuth device flow", agent: "okhttp/4.12.0", clients: 3, gap: 5, asks: "POST /oauth/token 400"},
	{Name: "SCIM provisioning", agent: "Okta SCIM Client 1.0.0", users: 1, gap: 0.2, asks: "GET /scim/v2/Users?filter={any}, PUT /scim/v2/Users/{any}"},

	// Apps.
	{Name: "office logs in", reported: true, clients: 40, addresses: 1, users: 40, first: "POST /v1/login", gap: 8, asks: apiMix},
	{Name: "release that polls", reported: true, agent: app, clients: 300, earlier: 200, gap: 5, minutes: 3, asks: "GET /v1/config"},
	{Name: "WebDAV sync", reported: true, site: true, agent: "Mozilla/5.0 (Linux) mirall/3.13.0", users: 1, gap: 0.1, minutes: 2, asks: "GET /dav/files/docs/{any}.odt"},
	{Name: "GraphQL tab", reported: true, site: true, first: pageLoad, gap: 15, minutes: 40, asks: "POST /graphql"},
	{Name: "editor heartbeat", reported: true, site: true, gap: 120, minutes: 70, asks: "POST /admin/ajax.php"},
	{Name: "push notification", agent: app, clients: 900, users: 900, gap: 6, minutes: 0.5, first: "POST /oauth/token", asks: apiMix},
	{Name: "Matrix long polling", clients: 20, users: 20, gap: 4, minutes: 15, asks: "GET /_matrix/client/v3/sync?since={any}"},
	{Name: "search as you type", site: true, first: pageLoad, gap: 0.4, minutes: 2, asks: "GET /suggest?q={any}"},
	{Name: "carrier NAT", agent: app, clients: 200, addresses: 6, network: "198.51.100.0/24", users: 200, gap: 15, asks: apiMix},
	{Name: "Socket.IO polling", site: true, clients: 30, first: pageLoad, gap: 5, minutes: 20, asks: "GET /socket.io/?t={any}, POST /socket.io/?t={any}"},
	{Name: "tab with an expired session", earlier: 10, gap: 10, minutes: 30, asks: "GET /v1/notifications 401"},

	// Media.
	{Name: "HLS viewer", reported: true, site: true, first: pageLoad, gap: 2, minutes: 20, asks: "GET /video/17/seg{next}.ts"},
	{Name: "gallery of thumbnails", reported: true, site: true, first: pageLoad, gap: 0.15, minutes: 1, asks: "GET /api/assets/{any}/thumbnail"},
	{Name: "live DASH audience", site: true, agent: "ExoPlayerLib/2.19.1", clients: 80, gap: 2, asks: "GET /live/manifest.mpd, GET /live/chunk-{next}.m4s"},
	{Name: "map tiles", site: true, agent: "QGIS/3.34", gap: 0.08, minutes: 2, asks: "GET /tiles/14/{any}/{next}.pbf"},
	{Name: "podcast episode", site: true, agent: "AppleCoreMedia/1.0.0.21G93", clients: 150, gap: 8, minutes: 1, first: "GET /feed.xml", asks: "GET /episodes/212.mp3 206"},
	{Name: "multipart upload", agent: "aws-cli/2.17.0", users: 1, gap: 0.1, asks: "PUT /bucket/disk.img?partNumber={next}"},

	// Machines.
	{Name: "balancer probes", reported: true, agent: "ELB-HealthChecker/2.0", network: "10.0.3.0/24", gap: 1.0 / 6, asks: "GET /healthz"},
	{Name: "Prometheus remote write", agent: "Prometheus/2.54.0", clients: 3, network: "10.0.4.0/24", gap: 0.2, asks: "POST /api/v1/write 204"},
	{Name: "npm install in CI", agent: "npm/10.8.2 node/v22.9.0", gap: 0.03, minutes: 1, asks: "GET /npm/pkg{any}, GET /npm/pkg{any}/-/pkg-1.0.{next}.tgz"},
	{Name: "image push", agent: "docker/27.2.0", users: 1, gap: 0.5, first: "GET /v2/ 401, GET /token", asks: "HEAD /v2/app/blobs/sha256:{any} 404, POST /v2/app/blobs/uploads/ 202, PUT /v2/app/blobs/uploads/{any} 201"},
	{Name: "Maven with several repositories", agent: "Apache-Maven/3.9.9", gap: 0.2, minutes: 2, asks: "GET /releases/org/lib{any}/lib.pom 404, GET /central/org/lib{any}/lib.pom, GET /central/org/lib{any}/lib.jar"},
	{Name: "sensors come back", agent: "ESP32HTTPClient", clients: 400, users: 400, gap: 20, first: "POST /v1/auth", asks: "POST /v1/telemetry 204"},
	{Name: "git fetch with a challenge", agent: "git/2.46.0", gap: 3, minutes: 20, asks: "GET /team/repo{any}.git/info/refs 401, GET /team/repo{any}.git/info/refs, POST /team/repo{any}.git/git-upload-pack"},
	{Name: "token introspection", agent: sdk, network: "10.0.5.0/24", clients: 2, users: 1, gap: 0.2, asks: "POST /oauth/token/introspect"},

	// Sites.
	{Name: "three dense networks", reported: true, site: true, clients: 300, network: "198.51.100.0/22", users: 300, first: pageLoad, gap: 9, minutes: 3, asks: "GET /product/{any}, GET /static/app.css"},
	{Name: "link previews of the fediverse", site: true, agent: "http.rb/5.2.0 (Mastodon/4.3.0; +https://social.example/)", clients: 700, gap: 2, minutes: 0.05, asks: "GET /blog/launch"},
	{Name: "class takes a quiz", site: true, clients: 30, addresses: 1, users: 30, first: pageLoad + ", POST /login 302", gap: 20, minutes: 20, asks: "POST /quiz/answer"},
	{Name: "uptime checks", site: true, agent: "Mozilla/5.0+(compatible; UptimeRobot/2.0; http://www.uptimerobot.com/)", clients: 30, gap: 30, minutes: 30, asks: "HEAD /"},
	{Name: "ticket sale behind a CDN", reported: true, site: true, browsers: true, clients: 1500, gap: 5, minutes: 1.5, asks: "GET /tickets", last: "POST /cart, GET /checkout, POST /checkout"},
	{Name: "long wait for a sale", reported: true, site: true, browsers: true, clients: 300, gap: 4, minutes: 4, asks: "GET /tickets", last: "POST /cart, POST /checkout"},
	{Name: "link checker", reported: true, site: true, agent: "lychee/0.15.1", gap: 0.05, minutes: 2, asks: "HEAD /product/{next}"},
	{Name: "crawler revisits old addresses", reported: true, site: true, agent: "Mozilla/5.0 (compatible; bingbot/2.0)", gap: 1, asks: "GET /old/{any} 404"},
	{Name: "build cache misses", reported: true, agent: "bazel/7.3.1", users: 1, gap: 0.05, minutes: 2, asks: "GET /cache/ac/{any} 404"},
	{Name: "ticket queue", site: true, clients: 250, first: pageLoad, gap: 5, minutes: 4, asks: "GET /queue/position"},
}

const (
	sdk      = "python-requests/2.32.3"
	app      = "ShopApp/5.4.0 (Android 15)"
	apiMix   = "GET /v1/me, GET /v1/orders/{any}, GET /v1/products/{any}, GET /v1/search?q={any}, POST /v1/orders 201"
	pageLoad = "GET /, GET /static/app.css, GET /static/app.js, GET /static/logo.svg"
)

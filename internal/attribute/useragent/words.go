package useragent

import (
	"maps"
	"slices"
	"strings"
)

// A sign is what a word of a header points to. Signs combine as bits.
type sign uint8

const (
	botWord sign = 1 << iota
	toolWord
	browserWord
	mozillaWord
	platformWord // a browser, if the header also has mozillaWord
	likeWord     // the next word is a comparison, as in "like Googlebot"
)

// A meaning is what is known of a word. A word with a name has the sign botWord.
type meaning struct {
	sign sign
	name string
}

// The names of OAI-SearchBot and Claude-SearchBot.
const searchBot, claudeSearchBot = "searchbot", "claude-searchbot"

// bots maps the name of each well-known bot to its other words. Bots with different published ranges have
// different names.
var bots = map[string]string{
	"adsbot": "mediapartners", "ahrefsbot": "", "amazonbot": "", "applebot": "", "baiduspider": "",
	"bingbot": "msnbot bingpreview adidxbot", "bytespider": "", "ccbot": "", "chatgpt": "", "claudebot": "",
	"discordbot": "", "dotbot": "", "duckduckbot": "", "facebookexternalhit": "facebot", "feedfetcher": "",
	"feedly": "", "googlebot": "googleother inspectiontool", "gptbot": "", "linkedinbot": "", "mj12bot": "",
	"perplexitybot": "", "petalbot": "", "pingdom": "", "pinterestbot": "", searchBot: "", "semrushbot": "",
	"seznambot": "", "slackbot": "", "slurp": "", "statuscake": "", "telegrambot": "", "twitterbot": "",
	"uptimerobot": "", "yandexbot": "yandeximages yandexmobilebot", claudeSearchBot: "",
}

// signs lists the other words that say something. An unknown header is a tool, so the words of tools are only those
// of programs that also name a browser or give a contact.
var signs = map[sign]string{
	botWord: "aggregator archiver embedly googlehc liferea netnewswire newsblur newsify nutch reeder simplepie " +
		"site24x7 skypeuripreview subscriber subscribers synthetics theoldreader whatsapp blackbox",
	toolWord: "acunetix aiohttp apachebench axios burp censysinspect cfnetwork chef curl cypress dalvik dirbuster " +
		"ffuf gobuster headless headlesschrome htmlunit httpclient httrack hydra jmeter jsdom lighthouse masscan " +
		"mechanize nessus nikto nmap nuclei okhttp openvas phantomjs playwright powershell puppeteer python " +
		"request2 scrapy selenium slimerjs sqlmap wfuzz wget windowspowershell winhttp wkhtmltopdf wpscan zgrab " +
		"grafana",
	browserWord: "applewebkit browser chrome dillo elinks firefox gecko khtml links lynx midori midp msie netsurf " +
		"opera safari trident ucweb w3m",
	mozillaWord:  "mozilla",
	platformWord: "android ipad iphone linux macintosh windows x11",
	likeWord:     "like",
	0:            "cubot", // a make of phones
}

// The endings and beginnings of the words by which other bots declare themselves.
var (
	botEndings = []string{
		"bot", "bots", "crawler", "spider", "feed", "feedparser", "rss", "fetcher", "monitor", "monitoring", "probe",
		"preview", "healthcheck", "healthchecker", "validator",
	}
	botBeginnings = []string{"crawl", "feed", "rss", "uptime"}
)

var words = index()

func index() map[string]meaning {
	all := map[string]meaning{}
	for s, list := range signs {
		for word := range strings.FieldsSeq(list) {
			all[word] = meaning{sign: s}
		}
	}
	for name, others := range bots {
		for word := range strings.FieldsSeq(name + " " + others) {
			all[word] = meaning{botWord, name}
		}
	}
	return all
}

// Classes returns the names of all classes.
func Classes() []string {
	return []string{Browser.String(), Tool.String(), Bot.String(), None.String()}
}

// Names returns the names that [Classify] gives to well-known bots, sorted.
func Names() []string { return slices.Sorted(maps.Keys(bots)) }

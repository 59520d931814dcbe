package useragent

import (
	"strings"
	"testing"
)

const (
	webKit = "AppleWebKit/537.36 (KHTML, like Gecko) "
	chrome = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) " + webKit + "Chrome/120.0.0.0 Safari/537.36"
)

func TestClassify(t *testing.T) {
	for _, tt := range []struct{ agent, class, name string }{
		{"", "none", ""},
		{" - ", "none", ""},
		{chrome, "browser", ""},
		{"Mozilla/5.0 (Linux; Android 10; CUBOT_X30) " + webKit + "Chrome/99.0 Mobile", "browser", ""},
		{"Mozilla/4.0 (compatible; MSIE 8.0; Windows NT 6.1)", "browser", ""},
		{"Opera/9.80 (X11; Linux x86_64) Presto/2.12.388 Version/12.16", "browser", ""},
		{"Lynx/2.8.7rel.2 libwww-FM/2.14", "browser", ""},
		{chrome + " Scale@2x", "browser", ""},
		{"curl/8.5.0", "tool", ""},
		{"Mozilla/5.0", "tool", ""},
		{"Shop/3.1 (Android 14)", "tool", ""},
		{"\xff\x00é", "tool", ""},
		{"Scrapy/2.11.0 (+https://scrapy.org)", "tool", ""},
		{"Mozilla/5.0 (compatible; Nmap Scripting Engine; https://nmap.org/book/nse.html)", "tool", ""},
		{"Mozilla/5.0 (X11; Linux x86_64) " + webKit + "HeadlessChrome/120.0 Safari/537.36", "tool", ""},
		{chrome + " (compatible; Googlebot/2.1; +http://www.google.com/bot.html)", "bot", "googlebot"},
		{"GOOGLEBOT-Image/1.0", "bot", "googlebot"},
		{"msnbot/2.0b (+http://search.msn.com/msnbot.htm)", "bot", "bingbot"},
		{"Mozilla/5.0 (compatible; MJ12bot/v1.4.4)", "bot", "mj12bot"},
		{"TelegramBot (like TwitterBot)", "bot", "telegrambot"},
		{"Reader/1.0 (like Googlebot)", "bot", ""},
		{"Mozilla/5.0 (Windows NT 5.1) Firefox/1.5.0.11; 360Spider", "bot", ""},
		{"Tiny Tiny RSS/1.11", "bot", ""},
		{"kube-probe/1.30", "bot", ""},
		{"PriceCrawler2 python-requests/2.31", "bot", ""},
		{"Mozilla/5.0 (compatible; Ezooms/1.0; help@example.com)", "bot", ""},
		{"Thing/1.0 (+https://example.com/about)", "bot", ""},
		{strings.Repeat("x", 100) + "bot", "bot", ""},
		{strings.Repeat("x ", MaxRead/2) + "Googlebot", "tool", ""},
	} {
		if class, name := Classify(tt.agent); class.String() != tt.class || name != tt.name {
			t.Errorf("Classify(%q) = %v, %q, want %s, %q", tt.agent, class, name, tt.class, tt.name)
		}
	}
}

func TestEveryNameIsItsOwnBot(t *testing.T) {
	for _, want := range Names() {
		if class, name := Classify(want + "/1.0"); class != Bot || name != want {
			t.Errorf("Classify(%q) = %v, %q", want, class, name)
		}
	}
}

func TestClassifyAllocatesNothing(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() { Classify(chrome) }); n != 0 {
		t.Errorf("Classify allocates %v times, want 0", n)
	}
}

func BenchmarkClassify(b *testing.B) {
	for b.Loop() {
		Classify(chrome)
	}
}

func TestSearchBotsOfDifferentCompanies(t *testing.T) {
	for word, want := range map[string]string{"OAI-": "searchbot", "Claude-": "claude-searchbot", "Other-": ""} {
		if class, name := Classify("Mozilla/5.0 (compatible; " + word + "SearchBot/1.0)"); class != Bot || name != want {
			t.Errorf("%sSearchBot is the %v %q, want the bot %q", word, class, name, want)
		}
	}
}

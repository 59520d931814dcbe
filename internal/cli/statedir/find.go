package statedir

// This file finds the folder that a service has used before.

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/policystore"
)

// Folder returns the folder that the service has in one of the roots, or else a new one in the first.
func (s Service) Folder(roots []string) string {
	for _, root := range roots {
		if folder := s.find(root); folder != "" {
			return folder
		}
	}
	folder := s.named(roots[0])
	for n := 2; ; n++ {
		if _, isClaimed := serviceOf(folder); !isClaimed {
			return folder
		}
		folder = fmt.Sprintf("%s-%d", s.named(roots[0]), n) // the first one's service has moved to another address or file
	}
}

// Claim records in a folder that it belongs to the service. The caller holds the folder's lock.
func (s Service) Claim(folder string) error {
	s.Policies = absolute(s.Policies)
	if path, isSocket := listen.Socket(s.Addr); isSocket {
		s.Addr = "unix:" + absolute(path)
	}
	text, _ := json.Marshal(s) // it has only strings
	return atomicfile.Write(filepath.Join(folder, dirfiles.ServiceFile), text)
}

// serviceOf returns the service that has claimed a folder last. No service has claimed a folder of release v0.11.0.
func serviceOf(folder string) (s Service, isClaimed bool) {
	text, err := smallfile.Read(filepath.Join(folder, dirfiles.ServiceFile))
	isClaimed = err == nil && json.Unmarshal(text, &s) == nil
	return s, isClaimed
}

// find returns the service's folder in root, or "".
func (s Service) find(root string) (found string) {
	var unclaimed []string
	entries, _ := os.ReadDir(root) // it may not exist yet
	best := 0
	for _, e := range entries {
		folder := filepath.Join(root, e.Name())
		if earlier, isClaimed := serviceOf(folder); isClaimed {
			if score := s.similarity(earlier, folder); score > best {
				found, best = folder, score
			}
		} else if strings.HasPrefix(e.Name()+"-", s.stem()+"-") {
			unclaimed = append(unclaimed, folder)
		}
	}
	switch {
	case found != "":
		return found
	case slices.Contains(unclaimed, s.named(root)):
		return s.named(root)
	}
	return s.adopt(unclaimed)
}

// similarity returns 0 if the service that has claimed a folder is another one. Otherwise it is higher the less has changed.
func (s Service) similarity(earlier Service, folder string) (score int) {
	host, port := s.split()
	earlierHost, earlierPort := earlier.split()
	sameAddr, sameDomain := host == earlierHost && port == earlierPort, s.sharesDomain(earlier.Domains)
	sameUpstream, sameFile := s.Upstream != "" && s.Upstream == earlier.Upstream, absolute(s.Policies) == earlier.Policies
	switch {
	case s.Command != earlier.Command:
		return 0
	case sameAddr && (sameDomain || sameFile):
	case sameUpstream && sameDomain && !dirfiles.InUse(folder): // otherwise this is a second proxy for that upstream
	default:
		return 0
	}
	for _, same := range []bool{sameAddr, sameDomain, sameUpstream, sameFile} {
		score *= 2
		if same {
			score++
		}
	}
	return score
}

func (s Service) sharesDomain(domains []string) bool {
	return slices.ContainsFunc(domains, func(domain string) bool { return slices.Contains(s.Domains, domain) })
}

// adopt returns the unclaimed folder that was used last and has one of the service's domains, or "". The names of those folders
// tell their ports, but not their hosts or sockets, so a service with one of these adopts none.
func (s Service) adopt(folders []string) string {
	if host, _ := s.split(); host != "" {
		return ""
	}
	slices.SortStableFunc(folders, func(a, b string) int { return modified(b).Compare(modified(a)) })
	for _, folder := range folders {
		if !dirfiles.InUse(folder) && s.sharesDomain(policystore.StoredDomains(folder)) {
			return folder
		}
	}
	return ""
}

// modified returns when a node has last replaced a file of a folder.
func modified(folder string) time.Time {
	info, err := os.Stat(folder)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

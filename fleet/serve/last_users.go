package serve

import (
	"os"
	"strconv"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// lastUsersFile has the number of users when the cluster's only edge stopped. Core restarts with it, so nothing else
// remembers them. With it, status notices if a changed setting keeps them from coming back.
const lastUsersFile = "last-users"

func (m machine) saveUsers(users int) error {
	return durable.Write(m.path(lastUsersFile), 0o600, []byte(strconv.Itoa(users)))
}

// usersBefore returns what saveUsers has stored, or 0 if those users are no longer expected.
func (m machine) usersBefore() int {
	info, err := os.Stat(m.path(lastUsersFile))
	if err != nil || time.Since(info.ModTime()) > experience.StartPeriod {
		return 0
	}

	// The number is only a hint, so a damaged file counts as none.
	text, _ := os.ReadFile(m.path(lastUsersFile))
	users, _ := strconv.Atoi(string(text))
	return users
}

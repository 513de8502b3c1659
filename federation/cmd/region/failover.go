package region

import (
	"fmt"
	"io"

	regions "github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// WriteFailover writes a table that says which regions the cluster could lose, if it has several.
func WriteFailover(w io.Writer, st *rpc.ClusterStatusResponse) {
	all := regions.NewView(st.GetState(), st.GetNodes()).Regions
	if len(all) < 2 {
		return
	}
	fmt.Fprintln(w, "\nREGION\tSTATE\tCAN LOSE")
	for _, r := range all {
		answer := canLose(r.Failover)
		if len(r.Obstacles) > 0 {
			answer = "no: " + r.Obstacles[0].Message
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", operator.Printable(r.Name), r.State, operator.Printable(answer))
	}
}

package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/export"
)

func (a *API) export(ctx context.Context, q *export.Query) (*export.Download, error) {
	caller, _ := ctx.Value(callerKey{}).(*access.Caller)
	return a.downloads.Open(ctx, caller.User, service.ExportPages(a.core, callTimeout), *q)
}

roots: main.main.c, main.requests, main.totals
statistics: main.stats, main.visitor.views, main.row, main.requests, main.totals.drained
shutdown: own

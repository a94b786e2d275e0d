# Shortens the output of go test. Of each failure, panic or race report it prints the first and the last lines,
# and of those between only the ones that name a seed. With -v failures_only=1 it lists just the failed tests and packages.
BEGIN { head = 50; tail = 20; width = 400 }

function show(line) {
	print (length(line) > width ? substr(line, 1, width) " […]" : line)
}

function end_block(    first, i) {
	first = count - tail + 1
	if (first > head + 1) print "    [… " (first - head - 1) " lines left out]"
	else first = head + 1
	for (i = first; i <= count; i++) show(last[i % tail])
	count = 0
}

failures_only {
	if (/^ *--- FAIL|^FAIL\t|^panic: test timed out/) show($0)
	next
}

/\[no test files\]$/ { next }

/^ *--- FAIL|^(ok  |FAIL)\t|^(panic|fatal error): |^WARNING: DATA RACE|^# / { end_block() }

{
	count++
	last[count % tail] = $0
	if (count <= head || /[Ss]eed[ =:]+[0-9]/) show($0)
	fflush()
}

END { end_block() }

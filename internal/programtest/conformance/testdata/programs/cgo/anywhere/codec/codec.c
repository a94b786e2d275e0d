#include "_cgo_export.h"

struct context { int value; };
int factor = 1;

context *open_context(int value) {
	context *c = malloc(sizeof *c);
	c->value = value;
	return c;
}

int read_context(context *c) { return c->value; }
int scale(int n) { return n * factor; }
void set_factor(int n) { factor = n; }
void fill(unsigned char *data, size_t n) { memset(data, 7, n); }
int call_back(int n) { return report(n); }

// The kernel fetches no chunk of a lazy array.
int sum_by_kernel(const unsigned char *data, size_t n) {
	int ends[2];
	unsigned char last = 0;
	if (pipe(ends) != 0 || write(ends[1], data + n - 1, 1) != 1 || read(ends[0], &last, 1) != 1) {
		return -1;
	}
	close(ends[0]);
	close(ends[1]);
	return last;
}

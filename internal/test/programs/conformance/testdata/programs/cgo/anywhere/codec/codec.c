#include <pthread.h>
#include <stdio.h>
#include <sys/syscall.h>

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

// The kernel fetches no chunk of a lazy array. The functions read and write would send the goroutine home.
int sum_by_kernel(const unsigned char *data, size_t n) {
	int ends[2];
	unsigned char last = 0;
	if (pipe(ends) != 0 || syscall(SYS_write, ends[1], data + n - 1, 1) != 1 || syscall(SYS_read, ends[0], &last, 1) != 1) {
		return -1;
	}
	close(ends[0]);
	close(ends[1]);
	return last;
}

int read_number(void) {
	int n = -1;
	FILE *f = fopen("number", "r");
	if (f != NULL) {
		n = fgetc(f) - '0';
		fclose(f);
	}
	return n;
}

int print_number(int n) {
	printf("C prints %d\n", n);
	fflush(stdout);
	return n;
}

static void *read_into(void *n) {
	*(int *)n = read_number();
	return NULL;
}

int read_on_thread(void) {
	int n = -1;
	pthread_t thread;
	pthread_create(&thread, NULL, read_into, &n);
	pthread_join(thread, NULL);
	return n;
}

#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "_cgo_export.h"

int factor = 1;

void configure(int f) { factor = f; }
int scale(int n) { return n * factor; }

struct session {
	int id;
};

session *open_session(int id) {
	session *s = malloc(sizeof *s);
	s->id = id;
	return s;
}

int id_of(session *s) { return s->id; }

int read_by_kernel(byte *p) {
	int ends[2];
	byte got;
	if (pipe(ends) != 0 || write(ends[1], p, 1) != 1 || read(ends[0], &got, 1) != 1) return -1;
	return got;
}

static void *load(void *p) { return (void *)(uintptr_t)*(byte *)p; }

int read_by_thread(byte *p) {
	pthread_t thread;
	void *got;
	pthread_create(&thread, NULL, load, p);
	pthread_join(thread, &got);
	return (uintptr_t)got;
}

int read_number(uintptr_t p) { return read_by_kernel((byte *)p); }
int read_job(job j) { return read_by_kernel(j.at); }

void set(byte *p) { *p = 7; }
void set_number(uintptr_t p) { set((byte *)p); }
void set_job(job j) { set(j.at); }
void set_behind(job *j) { set(j->at); }

void set_after_callback(byte *p, uintptr_t callback) {
	callBack(callback);
	set(p);
}

static byte *kept;

void keep(byte *p) { kept = p; }
void keep_job(job *j) { keep(j->at); }
int read_kept(void) { return read_by_kernel(kept); }
void set_kept(void) { set(kept); }

static void *later(void *callback) {
	usleep(700 * 1000); // long enough for the hub to look for a deadlock
	callBack((uintptr_t)callback);
	return NULL;
}

void call_back_later(uintptr_t callback) {
	pthread_t thread;
	pthread_create(&thread, NULL, later, (void *)callback);
	pthread_detach(thread);
}

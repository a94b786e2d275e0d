// The parts of gateway/openapi.json that the console reads. Times are RFC 3339.

export interface Failure {
  error?: string;
  stack?: string;
}

export interface Run extends Failure {
  id: string;
  event: string;
  node: string;
  state: string;
  started: string;
  ended?: string;
  input?: unknown;
  result?: unknown;
  plans?: Plan[];
  durable?: boolean;
  labels?: Record<string, string>;
  key?: string;
  limit?: string;
  waits?: string[];
  needs?: string[];
  status?: unknown;
  round?: number;
  untaken?: { name: string; value?: unknown }[];
  until?: string;
  paused?: string;
}

export interface RunCounts {
  states: Record<string, number>;
  uncounted?: number;
  missing?: string[];
  paused?: string;
}

export interface Pause {
  event?: string;
  action?: string;
  key?: string;
  reason?: string;
  by?: string;
  since: string;
  waiting: number;
}

export interface Plan {
  name: string;
  rollback: boolean;
  steps: Step[];
}

export interface Step extends Failure {
  name: string;
  kind: string;
  target: string;
  after?: string[];
  state: string;
  node?: string;
  attempt?: number;
  undo_attempt?: number;
  retry?: "automatic" | "manual";
  progress?: unknown;
  started?: string;
  ended?: string;
  attempts?: Attempt[];
}

export interface Attempt {
  number: number;
  undo?: boolean;
  node: string;
  sent: string;
  ended?: string;
  outcome?: string;
  error?: string;
}

export interface JournalEntry {
  at: string;
  what: string;
  plan?: string;
  step?: string;
  undo?: boolean;
  attempt?: number;
  node?: string;
  outcome?: string;
  name?: string;
  how?: string;
  text?: string;
  by?: string;
}

export interface Member {
  name: string;
  incarnation: number;
  state: string;
  since: string;
  labels?: Record<string, string>;
  kinds?: string[];
  version?: string;
  load: { cpu: number; memory: number; in_flight: number };
}

export interface Finding {
  code: string;
  what: string;
  do: string;
}

export interface Health {
  findings: Finding[];
  notes?: Finding[];
  node: string;
  alone?: boolean;
  hub?: { name: string; cluster: string; version: string; hubs: number };
  ledger?: Ledger;
}

export interface Ledger {
  tier: string;
  replicas: number;
  standbys: number;
  standby_hubs?: string[];
  behind?: string[];
  writer: string;
  epoch: number;
  record: number;
  rate: number;
  log_bytes: number;
  trouble?: string;
  sessions: number;
  objects: number;
}

export interface Executor {
  name: string;
  class: string;
  node?: string;
  waiting: number;
  leased: number;
  parked: number;
  rate: number;
  failures?: number;
  states?: Record<string, number>;
  uncounted?: number;
  oldest?: string;
  workers: number;
  slots: number;
  paused?: string;
  unserved?: string[];
  limits?: Limits[];
}

export interface Limits {
  name: string;
  concurrency?: number;
  rate?: number;
  key_concurrency?: number;
  key_rate?: number;
  running: number;
  waiting: number;
  oldest?: string;
}

export interface Task extends Failure {
  id: string;
  executor: string;
  queue?: string;
  number: number;
  action: string;
  state: string;
  key?: string;
  labels?: string[];
  batch?: string;
  priority?: number;
  idempotent?: boolean;
  attempts: number;
  retries: number;
  submitted: string;
  since: string;
  deadline?: string;
  node?: string;
  done?: number;
  progress?: unknown;
  total?: number;
  paused?: string;
  reason?: string;
  history?: { node?: string; began: string; ended: string; outcome: string; lost?: boolean; error?: string }[];
  input?: unknown;
  result?: unknown;
}

export interface Schedule {
  executor?: string;
  name: string;
  when: string;
  event?: string;
  action?: string;
  paused?: boolean;
  next?: string;
  last?: string;
  overlap?: string;
  blocked_by?: string;
  skipped?: number;
}

export interface LockParty {
  node: string;
  mode: string;
  since?: string;
}

export interface Lock {
  name: string;
  kind: string;
  holders?: LockParty[];
  queue?: LockParty[];
  queued: number;
  waiting: number;
  contentions: number;
}

export interface Cycle {
  waits: { node: string; func: string; lock: string; holds: string[]; since: string }[];
}

export interface SharedObject {
  name: string;
  kind: string;
  entries: number;
  waiting: number;
  value?: number;
  nodes?: string[];
  [property: string]: unknown;
}

export interface Value {
  key?: unknown;
  number: number;
  value?: unknown;
  size: number;
}

export interface ValuePage {
  values: Value[];
  next?: string;
  examined?: number;
}

export interface Identity {
  name: string;
  may: string[];
}

export interface AuditRecord {
  number: number;
  subject?: string;
  at: string;
  who: string;
  claimed?: string;
  from: string;
  method: string;
  path: string;
  run?: string;
  reason?: string;
  status: number;
}

export interface Programs {
  programs: ProgramRun[];
  workers: Worker[];
  more?: boolean;
}

/** A run of an unchanged program. A list of runs has no samples, pools, statements, locks or events. */
export interface ProgramRun {
  name: string;
  state: string;
  build: string;
  durable: boolean;
  /** False if the hub knows only the numbers of the processes. */
  reports: boolean;
  began: string;
  ended?: string;
  exit_code?: number;
  cause?: string;
  awaited_members?: number;
  processes: Process[];
  pools?: Pool[];
  statements?: Statement[];
  locks?: MovingLock[];
  events?: ProgramEvent[];
}

export interface Process {
  number: number;
  name: string;
  host: string;
  home: boolean;
  state: string;
  joined: string;
  gone?: string;
  /** In cores. */
  cpu: number;
  memory: number;
  sent: number;
  received: number;
  samples?: ProcessSample[];
}

export interface ProcessSample {
  at: string;
  cpu: number;
  memory: number;
  sent_per_second: number;
  received_per_second: number;
}

export interface Statement {
  name: string;
  place: string;
  why: string;
  ran?: Share[];
  goroutines?: number;
}

export interface Share {
  process: number;
  goroutines: number;
  work_ms: number;
}

export interface Pool {
  name: string;
  place: string;
  unit: "tasks" | "goroutines";
  done: number;
  per_second: number;
  left: number;
  /** No more than `left` are to come. */
  final: boolean;
}

export interface MovingLock {
  name: string;
  kind: string;
  moves: number;
  waited_ms: number;
}

export interface ProgramEvent {
  at: string;
  kind: string;
  process?: number;
  text: string;
}

export interface Worker {
  name: string;
  host: string;
  patterns?: string[];
  /** Empty while the worker waits. */
  run?: string;
  since: string;
}

export interface ProgramUsage {
  objects: number;
  bytes: number;
  paged_maps: number;
  resident: number;
  evicted: number;
  faults: number;
  faults_per_second: number;
  collections: number;
  /** In ns. */
  last_collection: number;
  last_freed: number;
}

export interface States {
  states: SharedState[];
  more?: boolean;
}

export interface SharedState {
  name: string;
  copies: number;
  durable: boolean;
  objects: number;
  in_memory: number;
  on_disk: number;
  importing?: boolean;
  parked?: { count: number; site: string };
}

export interface AllCopies {
  states: StateCopies[];
  more?: boolean;
}

export interface StateCopies {
  name: string;
  /** False if all copies have ended before one has joined. */
  exists: boolean;
  wants_standby: boolean;
  copies: Copy[];
  held: LongLock[];
  more?: boolean;
  ends: CopyEnd[];
  crashes: number;
}

export interface CopyIdentity {
  process: number;
  name: string;
  host?: string;
  pid?: number;
  version?: string;
  build: string;
  started?: string;
}

export interface Copy extends CopyIdentity {
  role: string;
  silent_ms?: number;
}

export interface CopyEnd extends CopyIdentity {
  at: string;
  how: string;
  exit_code?: number;
  signal?: string;
  cause?: string;
  orderly: boolean;
}

export interface LongLock {
  id: string;
  name: string;
  type?: string;
  for_ms: number;
  waiting: number;
  deadlock?: boolean;
  holders: LockHolder[];
  waiters: { copy: string; count: number; goroutine?: number; for_ms?: number; at?: string }[];
}

export interface LockHolder {
  copy: string;
  goroutine?: number;
  reads?: boolean;
  for_ms?: number;
  locked_at?: string;
  now_at?: string;
  doing: string;
  /** The ID of a lock. */
  waits_for?: string;
}

export interface StateTree {
  node: StateNode;
  children: StateNode[];
  next?: string;
  shape?: boolean;
}

export interface StateNode {
  name: string;
  path: string;
  type?: string;
  /** Of a collection, or in bytes of a text that is cut. */
  length?: number;
  has_children?: boolean;
  entry?: boolean;
  hidden?: boolean;
  value?: unknown;
  cut?: boolean;
  summary?: string;
}

export interface StateMatches {
  matches: { path: string; in: "key" | "value"; text: string }[];
  searched: number;
  next?: string;
  complete: boolean;
  hidden?: boolean;
}

export interface StateSizes {
  fields: FieldSize[];
  more?: boolean;
  counted: number;
  next?: string;
  hidden?: boolean;
  rounded?: boolean;
}

export interface FieldSize {
  path: string;
  name: string;
  level: number;
  type?: string;
  bytes: number;
  entries?: number;
  hidden?: boolean;
  sampled?: boolean;
  partial?: boolean;
  may_overlap?: boolean;
}

export interface StateLock {
  name: string;
  type: string;
  moves: number;
  to_read: number;
}

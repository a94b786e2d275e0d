// The frame around all pages, and the choice of the page.
import { useEffect, useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import { usePoll, type Live } from "./api/live";
import { identity, mustSignIn } from "./api/session";
import type { Health, Identity } from "./api/types";
import { label } from "./format";
import { Navigation, useShortcuts } from "./navigation";
import { AuditPage } from "./pages/audit";
import { ClusterPage } from "./pages/cluster";
import { DoctorPage } from "./pages/doctor";
import { ExecutorPage, ExecutorsPage } from "./pages/executors";
import { LocksPage } from "./pages/locks";
import { ObjectPage, ObjectsPage } from "./pages/objects";
import { ProgramPage } from "./pages/program";
import { ProgramsPage } from "./pages/programs";
import { RunPage } from "./pages/run";
import { RunsPage } from "./pages/runs";
import { SchedulesPage } from "./pages/schedules";
import { SignInPage } from "./pages/signin";
import { StartPage } from "./pages/start";
import { StatePage } from "./pages/states";
import { TaskPage } from "./pages/tasks";
import { runOfObject } from "./program/identity";
import { useRoute } from "./router";
import { useStore } from "./store";
import { escapeDirection } from "./ui/direction";
import { Heading, Notice } from "./ui/layout";
import { OperationHost } from "./ui/operation";

export function App() {
  return useStore(mustSignIn) ? <SignInPage /> : <Console />;
}

function Console() {
  const { path, segments } = useRoute();
  const section = segments[0];
  const health = usePoll<Health>("v1/doctor", ["cluster", "doctor"].includes(section) ? 1500 : 5000);
  const whoami = usePoll<Identity>("v1/whoami", 15_000);
  const main = useRef<HTMLElement>(null);

  useShortcuts();
  useEffect(() => identity.set(whoami.data), [whoami.data]);
  useLayoutEffect(() => {
    document.title = escapeDirection(
      `${segments.length > 1 ? segments.at(-1) : label(section || "console")} · DistGear`,
    );
    main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [path]);

  return (
    <div class="frame">
      <Navigation section={section === "states" ? "programs" : section} health={health} />
      <main ref={main} tabIndex={-1}>
        <Page key={path} section={section} name={segments[1]} task={segments[3]} health={health} />
      </main>
      <OperationHost />
    </div>
  );
}

function Page({
  section,
  name,
  task,
  health,
}: {
  section: string;
  name?: string;
  task?: string;
  health: Live<Health>;
}) {
  const [error] = useErrorBoundary((thrown) => console.error(thrown));
  if (error)
    return (
      <Notice tone="bad" title="The console cannot show this page">
        {String(error)}
      </Notice>
    );

  switch (section) {
    case "":
      return <StartPage />;
    case "runs":
      return name ? <RunPage id={name} /> : <RunsPage />;
    case "programs":
      return name ? <ProgramPage name={name} /> : <ProgramsPage />;
    case "states":
      return name ? <StatePage name={name} /> : <ProgramsPage />;
    case "executors":
      if (!name) return <ExecutorsPage />;
      return task ? <TaskPage executor={name} id={task} /> : <ExecutorPage name={name} />;
    case "schedules":
      return <SchedulesPage />;
    case "locks":
      return <LocksPage />;
    case "objects":
      if (name && runOfObject(name)) return <ProgramPage name={runOfObject(name)} />;
      return name ? <ObjectPage name={name} /> : <ObjectsPage />;
    case "cluster":
      return <ClusterPage health={health} />;
    case "doctor":
      return <DoctorPage health={health} />;
    case "audit":
      return <AuditPage />;
    default:
      return <Heading title="No such page" parent={["Runs", "#/runs"]} />;
  }
}

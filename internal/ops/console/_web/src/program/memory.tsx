// The shared memory of a running program. The hub lists it among the shared objects.
import { usePoll } from "../api/live";
import type { ProgramUsage, SharedObject } from "../api/types";
import { bytes, count, duration } from "../format";
import { url } from "../router";
import { Card, Facts } from "../ui/layout";
import { objectPrefix, plural } from "./identity";

export function SharedMemory({ name }: { name: string }) {
  const { data } = usePoll<{ objects: SharedObject[] }>(url`v1/objects?prefix=${objectPrefix + name}&limit=1`, 3000);
  const object = data?.objects.find((o) => o.name === objectPrefix + name);
  const usage = object?.program as ProgramUsage | undefined;
  if (!object || !usage) return null;

  return (
    <Card title="Shared memory" aside={<small>the hub keeps it</small>}>
      <Facts
        of={{
          Objects: count(usage.objects),
          Size: bytes(usage.bytes),
          "Collections at home": count(usage.collections),
          "Last round":
            usage.collections > 0 &&
            `${duration(usage.last_collection / 1e6)}, freed ${plural(usage.last_freed, "object")}`,
          ...(usage.paged_maps > 0 && {
            "Paged maps": count(usage.paged_maps),
            "Entries at home": count(usage.resident),
            "Entries only in the store": count(usage.evicted),
            "Read from the store": `${count(usage.faults)}, now ${count(usage.faults_per_second)}/s`,
          }),
          "On disk": typeof object.on_disk === "number" && bytes(object.on_disk),
        }}
      />
    </Card>
  );
}

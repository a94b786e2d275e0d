// The bytes that the fields of a state lead to.
import { useState } from "preact/hooks";
import { usePoll } from "../api/live";
import type { FieldSize, StateSizes } from "../api/types";
import { bytes, count } from "../format";
import { url } from "../router";
import { Card, Failed, Loaded } from "../ui/layout";
import { State } from "../ui/state";
import { Table } from "../ui/table";
import { useSteps } from "../api/steps";

export function Sizes({ state, path }: { state: string; path: string }) {
  const address = url`v1/states/${state}/sizes?path=${path}&limit=40`;
  const live = usePoll<StateSizes>(address, Infinity);

  // A count belongs to the estimate beside which it was begun, so a refresh ends it.
  const [counted, setCounted] = useState<StateSizes>();
  const isCounting = !!counted && counted === live.data;
  const whole = live.data?.fields[0];
  if (live.problem?.temporary === false) return null; // the tree has the same problem with the path

  return (
    <Card
      title="Sizes by field"
      aside={
        (whole?.sampled || whole?.partial) && (
          <button onClick={() => setCounted(isCounting ? undefined : live.data)}>
            {isCounting ? "Back to the estimate" : "Count exactly"}
          </button>
        )
      }
    >
      <Loaded live={live}>
        {(sizes) => (isCounting ? <ExactSizes address={address} /> : <SizeTable of={sizes} />)}
      </Loaded>
    </Card>
  );
}

function ExactSizes({ address }: { address: string }) {
  const { answers, problem } = useSteps<StateSizes>(`${address}&exact=true`);
  const last = answers.at(-1);

  if (problem) return <Failed problem={problem} />;
  if (last && !last.next) return <SizeTable of={last} />;
  return (
    <p class="empty" aria-busy="true">
      Counting: {count(last?.counted ?? 0)} values so far…
    </p>
  );
}

function describeSize(field: FieldSize): string {
  return `${field.sampled ? "about " : ""}${bytes(field.bytes)}${field.partial ? " or more" : ""}`;
}

function SizeTable({ of: sizes }: { of: StateSizes }) {
  const [whole] = sizes.fields;
  const hasOneRoot = !whole.path && sizes.fields.filter((field) => field.level === 1).length === 1;
  const fields = sizes.fields.slice(hasOneRoot ? 1 : 0);
  const notes = [
    "Bytes of content, without the hub's overhead. A shared object counts for the first field that leads to it.",
    whole.sampled && `Large collections are estimated from samples, of ${count(sizes.counted)} values in all.`,
    whole.may_overlap && "A sample may count an object twice; an exact count does not.",
    sizes.hidden && "Hidden values are not counted.",
    sizes.rounded && "Without the right look, sizes are rounded up to whole KiB.",
    sizes.more && "Smaller fields are not listed.",
  ];

  return (
    <div class="sizes">
      <Table
        rows={fields}
        id={(field) => field.path}
        empty=""
        columns={{
          Field: (field) => (
            <code title={field.path} style={{ paddingLeft: `${(field.level - fields[0].level) * 14}px` }}>
              {field.name.replace(/^\./, "") || "all roots"}
            </code>
          ),
          Size: (field) =>
            field.hidden && field.bytes === 0 ? (
              <State of="hidden" />
            ) : (
              <span class="nowrap">
                {describeSize(field)} {field.may_overlap && <State of="may overlap" tone="warn" />}
              </span>
            ),
          Share: (field) => <progress value={field.bytes} max={whole.bytes || 1} aria-label="Share of the whole" />,
          Entries: (field) => field.entries && count(field.entries),
          Type: (field) => field.type && <small>{field.type}</small>,
        }}
      />
      <p class="footnote">
        <small>{notes.filter(Boolean).join(" ")}</small>
      </p>
    </div>
  );
}

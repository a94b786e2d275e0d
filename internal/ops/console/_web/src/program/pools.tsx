// How far the pools of a run have come.
import type { Pool, ProgramRun } from "../api/types";
import { count } from "../format";
import { Card } from "../ui/layout";

function rate(perSecond: number): string {
  if (perSecond >= 1) return `${count(perSecond)} a second`;
  return perSecond * 60 >= 1 ? `${count(perSecond * 60)} a minute` : `${count(perSecond * 3600)} an hour`;
}

function outlook({ per_second, left, final }: Pool): string {
  const parts = [per_second > 0 && rate(per_second), left > 0 && `${final ? "" : "at least "}${count(left)} left`];
  return parts.filter(Boolean).join(", ");
}

export function Pools({ run }: { run: ProgramRun }) {
  if (!run.pools?.length) return null;

  return (
    <Card title="Progress">
      <ol class="moves pools">
        {run.pools.map((pool) => (
          <li class="busy">
            <div class="line">
              <span>
                {pool.name} <small>{pool.place}</small>
              </span>
              <span class="total">
                {count(pool.done)} <small>{pool.done === 1 ? pool.unit.slice(0, -1) : pool.unit} done</small>
              </span>
            </div>
            {pool.final && (
              <div class="track" aria-hidden="true">
                <span style={{ width: `${(100 * pool.done) / Math.max(1, pool.done + pool.left)}%` }} />
              </div>
            )}
            <small>{outlook(pool)}</small>
          </li>
        ))}
      </ol>
    </Card>
  );
}

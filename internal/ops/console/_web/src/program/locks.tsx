// The locks and channels that move between a run's processes.
import type { MovingLock } from "../api/types";
import { count, duration } from "../format";
import { useFirst } from "../ui/filters";
import { Card } from "../ui/layout";

const fewLocks = 6;

export function MovingLocks({ locks }: { locks: MovingLock[] }) {
  const { shown, rest } = useFirst(locks, fewLocks, "locks and channels");
  const most = Math.max(1, ...locks.map((lock) => lock.moves));

  return (
    <Card title="Locks and channels" aside={<small>most moves first</small>}>
      {shown.length === 0 ? (
        <p class="empty">No lock or channel has moved between processes.</p>
      ) : (
        <ol class="moves">
          {shown.map(({ name, kind, moves, waited_ms }) => (
            <li class={kind === "channel" ? "busy" : "undo"}>
              <div class="line">
                <span>{name}</span>
                <span class="total">
                  {count(moves)} <small>{moves === 1 ? "move" : "moves"}</small>
                </span>
              </div>
              <div class="track" aria-hidden="true">
                <span style={{ width: `${(100 * moves) / most}%` }} />
              </div>
              {waited_ms > 0 && <small>Goroutines waited {duration(waited_ms)}.</small>}
            </li>
          ))}
        </ol>
      )}
      {rest}
    </Card>
  );
}

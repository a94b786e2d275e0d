// A directed graph. dagre places it; vertices are HTML, so they take the focus like anything else.
import { graphlib, layout } from "@dagrejs/dagre";
import type { ComponentChildren } from "preact";
import { useId, useMemo } from "preact/hooks";
import { useWidth } from "./width";

export interface Vertex {
  id: string;
  content: ComponentChildren;
}

export interface Edge {
  from: string;
  to: string;
  label?: string;
  alarm?: boolean;
}

interface Point {
  x: number;
  y: number;
}

/** The size of a vertex in px: left to right, and top to bottom on a narrow screen. */
const boxes = { LR: { width: 184, height: 72 }, TB: { width: 134, height: 72 } };

/** A graph shrinks to fit its card down to this scale, and scrolls beyond it. */
const minScale = 0.75;

/** Reports whether a graph is small enough to be placed without blocking the page. */
export function drawable(vertices: unknown[], edges: unknown[]): boolean {
  return vertices.length <= 120 && edges.length <= 400;
}

function place(vertices: Vertex[], edges: Edge[], rankdir: "LR" | "TB") {
  // dagre keys plain objects by ID, so it gets numbers rather than users' names.
  const numbers = new Map(vertices.map(({ id }, i) => [id, String(i)]));
  const ends = edges.map(({ from, to }, i) => ({ v: numbers.get(from)!, w: numbers.get(to)!, name: String(i) }));

  const graph = new graphlib.Graph({ multigraph: true });
  graph.setGraph({ rankdir, nodesep: 14, ranksep: 44, marginx: 16, marginy: 16 });
  vertices.forEach((_, i) => graph.setNode(String(i), { ...boxes[rankdir] }));
  edges.forEach(({ label }, i) => graph.setEdge(ends[i], label ? { width: 56, height: 16, labelpos: "c" } : {}));
  layout(graph);

  return {
    size: graph.graph() as { width: number; height: number },
    centres: vertices.map((_, i) => graph.node(String(i)) as Point),
    routes: ends.map((end) => graph.edge(end) as Point & { points: Point[] }),
  };
}

/** Returns an SVG path along the points, with rounded corners. */
function curve([first, ...rest]: Point[]): string {
  const segments = rest.map((p, i) => {
    const next = rest[i + 1];
    return next ? `Q${p.x},${p.y} ${(p.x + next.x) / 2},${(p.y + next.y) / 2}` : `L${p.x},${p.y}`;
  });
  return `M${first.x},${first.y}${segments.join("")}`;
}

export function Graph({ name, vertices, edges }: { name: string; vertices: Vertex[]; edges: Edge[] }) {
  const [ref, available] = useWidth();
  const arrow = useId();

  // Only a change of shape moves anything; a change of state does not.
  const direction = (available || innerWidth) < 600 ? "TB" : "LR";
  const shape = JSON.stringify([vertices.map(({ id }) => id), edges]);
  const { size, centres, routes } = useMemo(() => place(vertices, edges, direction), [shape, direction]);
  const zoom = Math.max(minScale, Math.min(1, (available - 2) / size.width));
  const box = boxes[direction];

  return (
    <div ref={ref} class="graph" role="group" aria-label={name} tabIndex={0}>
      <div style={{ zoom, width: `${size.width}px` }}>
        <svg width={size.width} height={size.height} aria-hidden="true">
          <marker id={arrow} viewBox="0 0 8 8" refX="7" refY="4" markerWidth="5" markerHeight="5" orient="auto">
            <polygon points="0,0 8,4 0,8" />
          </marker>
          {edges.map(({ label, alarm }, i) => (
            <g class={alarm ? "edge alarm" : "edge"}>
              <path d={curve(routes[i].points)} marker-end={`url(#${arrow})`} />
              {label && (
                <text x={routes[i].x} y={routes[i].y}>
                  {label}
                </text>
              )}
            </g>
          ))}
        </svg>
        {vertices.map(({ content }, i) => (
          <div
            class="place"
            style={{
              left: `${centres[i].x}px`,
              top: `${centres[i].y}px`,
              width: `${box.width}px`,
              height: `${box.height}px`,
            }}
          >
            {content}
          </div>
        ))}
      </div>
    </div>
  );
}

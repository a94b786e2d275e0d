import { useLayoutEffect, useRef, useState } from "preact/hooks";

/** Returns a ref, and the width in px of the element that has it. */
export function useWidth() {
  const ref = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);

  useLayoutEffect(() => {
    const element = ref.current!;
    const observer = new ResizeObserver(() => requestAnimationFrame(() => setWidth(element.offsetWidth)));
    observer.observe(element);
    setWidth(element.offsetWidth);
    return () => observer.disconnect();
  }, []);

  return [ref, width] as const;
}

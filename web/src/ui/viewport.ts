import { useLayoutEffect, useRef, useState } from 'preact/hooks'

/** Follows which part of a scrolling element is in view, so that only that is drawn. */
export function useViewport() {
  const ref = useRef<HTMLDivElement>(null)
  const [view, setView] = useState({ left: 0, top: 0, width: 0, height: 0 })
  useLayoutEffect(() => {
    const element = ref.current!
    const measure = () =>
      setView({
        left: element.scrollLeft,
        top: element.scrollTop,
        width: element.clientWidth,
        height: element.clientHeight,
      })
    const observer = new ResizeObserver(() => requestAnimationFrame(measure))
    observer.observe(element)
    element.addEventListener('scroll', measure, { passive: true })
    measure()
    return () => observer.disconnect()
  }, [])
  return { ref, ...view }
}
